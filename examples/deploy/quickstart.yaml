# One broker to try things with: clients at 127.0.0.1:9092, or millrace:19092 from other containers; the console at
# http://127.0.0.1:9644/. Nothing is encrypted or authenticated. `make dist` comes first.
name: millrace-quickstart
services:
  millrace:
    build: {context: ../../bin, dockerfile: ../examples/deploy/Containerfile}
    environment:
      KAFKA_LISTENERS: OUTSIDE://0.0.0.0:9092,INSIDE://0.0.0.0:19092
      KAFKA_ADVERTISED_LISTENERS: OUTSIDE://127.0.0.1:9092,INSIDE://millrace:19092
      KAFKA_ADMIN_LISTENER: 0.0.0.0:9644
      KAFKA_ALLOW_INSECURE: "true"
      KAFKA_CORES: "1"
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["data:/data"]
    healthcheck:
      test: [CMD, /millrace, cluster, health]
      interval: 5s
    stop_grace_period: 60s
    mem_limit: 1g
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true", "seccomp=./seccomp.json"]

volumes:
  data:
