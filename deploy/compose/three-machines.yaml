# A cluster of three servers, each in a container. S3 is at http://127.0.0.1:7480, 7481 and 7482.
# The console is at http://127.0.0.1:7490, 7491 and 7492.
# It survives the loss of any one container with its volume. On one host it does not survive that host.
#
#   docker build --target ashlar -t ashlar .
#   export ASHLAR_SERVER_ACCESS_KEY=admin ASHLAR_SERVER_SECRET_KEY=$(openssl rand -hex 20)
#   export ASHLAR_SERVER_CLUSTER_SECRET=$(openssl rand -hex 32)
#   docker compose -f deploy/compose/three-machines.yaml up -d --wait
#   docker compose -f deploy/compose/three-machines.yaml exec ashlar1 ashlar status
#
# Keep the three variables, for example in a file .env beside this one.
#
# For encryption at rest, enable the lines with root.key before the first start. Make that file with
# `ashlar root-key new`, on another disk than the volumes, and let the user 65532 read it.
name: ashlar-cluster

x-server: &server
  image: ${ASHLAR_IMAGE:-ashlar}
  # The image is built or loaded here. An image of that name in a registry is somebody else's.
  pull_policy: never
  environment:
    ASHLAR_SERVER_PEERS: ashlar1,ashlar2,ashlar3
    ASHLAR_SERVER_CLUSTER_SECRET: ${ASHLAR_SERVER_CLUSTER_SECRET:?at least 32 random characters}
    ASHLAR_SERVER_ACCESS_KEY: ${ASHLAR_SERVER_ACCESS_KEY:?name the first S3 key}
    ASHLAR_SERVER_SECRET_KEY: ${ASHLAR_SERVER_SECRET_KEY:?give the first S3 key a secret}
    ASHLAR_SERVER_BUCKETS: ${ASHLAR_SERVER_BUCKETS:-}
    ASHLAR_SERVER_ALLOW_HTTP: "true"
    #ASHLAR_SERVER_ROOT_KEY_FILE: /run/secrets/root.key
  #secrets: [root.key]
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  ashlar1:
    <<: *server
    hostname: ashlar1
    command: [server, /data, --listen, ashlar1, --s3-url, "http://127.0.0.1:7480", --console-url, "http://127.0.0.1:7490"]
    ports: ["127.0.0.1:7480:7480", "127.0.0.1:7490:7490"]
    volumes: ["data1:/data"]
  ashlar2:
    <<: *server
    hostname: ashlar2
    command: [server, /data, --listen, ashlar2, --s3-url, "http://127.0.0.1:7481", --console-url, "http://127.0.0.1:7491"]
    ports: ["127.0.0.1:7481:7480", "127.0.0.1:7491:7490"]
    volumes: ["data2:/data"]
  ashlar3:
    <<: *server
    hostname: ashlar3
    command: [server, /data, --listen, ashlar3, --s3-url, "http://127.0.0.1:7482", --console-url, "http://127.0.0.1:7492"]
    ports: ["127.0.0.1:7482:7480", "127.0.0.1:7492:7490"]
    volumes: ["data3:/data"]

#secrets:
#  root.key: {file: /etc/ashlar/root.key}

volumes:
  data1:
  data2:
  data3:
