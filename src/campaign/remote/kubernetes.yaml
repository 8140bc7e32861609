# The job of `chaos run --on kubernetes --template FILE`. Each shard of the campaign is a pod. chaos adds the
# number of pods, and what it needs to find them again. Everything else is yours to change.
apiVersion: batch/v1
kind: Job
metadata:
  generateName: chaos-
spec:
  ttlSecondsAfterFinished: 3600
  template:
    spec:
      containers:
        - name: chaos
          # The Dockerfile of chaos builds it. Add your system to it, unless chaos simulates it.
          image: registry.example.org/chaos
          command: [chaos, pod, /campaign]
          resources:
            requests: { cpu: "2", memory: 2Gi }
          # Nodes are real processes in namespaces of their own. With --sim, delete this.
          securityContext: { privileged: true }
          volumeMounts:
            - { name: campaign, mountPath: /campaign }
            - { name: temporary, mountPath: /tmp }
      volumes:
        - { name: campaign, emptyDir: {} }
        - { name: temporary, emptyDir: {} }
