# The job of `chaos run --on kubernetes --template FILE`. chaos creates one for each shard of the campaign, and adds
# what it needs to find them again. Everything else is yours to change.
apiVersion: batch/v1
kind: Job
metadata:
  generateName: chaos-
  # In real time, nodes need namespaces. This lets chaos replace the `securityContext` below in that mode only.
  annotations: { chaos-real-time: privileged }
spec:
  ttlSecondsAfterFinished: 3600
  template:
    spec:
      automountServiceAccountToken: false
      containers:
        - name: chaos
          # The Dockerfile of chaos builds it. Add the interpreters and libraries that your system needs.
          image: registry.example.org/chaos
          command: [chaos, pod, /campaign]
          resources:
            # These are also its requests, and decide how many runs it executes at once.
            limits: { cpu: "2", memory: 4Gi }
          # The restricted Pod Security standard, which suffices for --exact and --sim.
          securityContext:
            runAsNonRoot: true
            runAsUser: 65534
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
          volumeMounts:
            - { name: campaign, mountPath: /campaign }
            - { name: temporary, mountPath: /tmp }
      volumes:
        - { name: campaign, emptyDir: {} }
        - { name: temporary, emptyDir: {} }
