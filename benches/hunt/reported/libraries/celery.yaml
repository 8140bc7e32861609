# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses Celery with Redis
target:
  roles:
    - name: app
      run: python3 -m benches.hunt.reported.libraries.celery_app
    - name: worker
      run: python3 -m celery --app benches.hunt.reported.libraries.celery_app worker --concurrency 1
    - name: db
      run: sh benches/hunt/reported/libraries/redis.sh
      ready: Ready to accept connections
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
