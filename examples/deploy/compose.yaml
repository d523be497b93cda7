# Three brokers on one machine. Its clients use 127.0.0.1:19092, other containers broker-1:9092.
x-settings: &settings
  KAFKA_PEERS: 1@broker-1:9095,2@broker-2:9095,3@broker-3:9095
  KAFKA_PEER_LISTENER: 0.0.0.0:9095
  KAFKA_PEER_SECRET_FILE: /run/secrets/peer
  KAFKA_LISTENERS: INSIDE://0.0.0.0:9092,OUTSIDE://0.0.0.0:19092
  KAFKA_ADMIN_LISTENER: 0.0.0.0:9644
  KAFKA_ALLOW_INSECURE: "true"
  KAFKA_MIN_INSYNC_REPLICAS: "2"
  KAFKA_CORES: "1"

x-broker: &broker
  image: millrace
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 60s
  mem_limit: 1g
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true", "seccomp=./seccomp.json"]
  secrets: [peer]

services:
  broker-1:
    <<: *broker
    environment:
      <<: *settings
      KAFKA_NODE_ID: "1"
      KAFKA_ADVERTISED_LISTENERS: INSIDE://broker-1:9092,OUTSIDE://127.0.0.1:19092
    ports: ["127.0.0.1:19092:19092", "127.0.0.1:19644:9644"]
    volumes: ["data-1:/data"]
  broker-2:
    <<: *broker
    environment:
      <<: *settings
      KAFKA_NODE_ID: "2"
      KAFKA_ADVERTISED_LISTENERS: INSIDE://broker-2:9092,OUTSIDE://127.0.0.1:19093
    ports: ["127.0.0.1:19093:19092", "127.0.0.1:19645:9644"]
    volumes: ["data-2:/data"]
  broker-3:
    <<: *broker
    environment:
      <<: *settings
      KAFKA_NODE_ID: "3"
      KAFKA_ADVERTISED_LISTENERS: INSIDE://broker-3:9092,OUTSIDE://127.0.0.1:19094
    ports: ["127.0.0.1:19094:19092", "127.0.0.1:19646:9644"]
    volumes: ["data-3:/data"]

volumes:
  data-1:
  data-2:
  data-3:

secrets:
  peer:
    file: ./peer.secret # mounted as it is: user 65532 has to own it, with mode 600
