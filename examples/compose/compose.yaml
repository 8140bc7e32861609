# A web service that keeps notes in Redis. Redis has a volume, but by default it saves to it only now and then.
services:
  web:
    image: python:3.12-slim
    command: python3 /app/notes.py
    user: "1000"
    volumes:
      - ./notes.py:/app/notes.py:ro
    environment:
      REDIS_HOST: store
    ports:
      - "8000:8000"
    depends_on:
      store:
        condition: service_healthy
  store:
    image: redis:7
    volumes:
      - notes:/data
    healthcheck:
      test: [CMD, redis-cli, ping]

volumes:
  notes:
