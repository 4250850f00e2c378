# One server with one volume. S3 is at http://127.0.0.1:7480, and the console at http://127.0.0.1:7490.
#
#   docker build --target ashlar -t ashlar .
#   export ASHLAR_SERVER_ACCESS_KEY=admin ASHLAR_SERVER_SECRET_KEY=$(openssl rand -hex 20)
#   docker compose -f deploy/compose/one-machine.yaml up -d --wait
#   docker compose -f deploy/compose/one-machine.yaml exec ashlar ashlar status
#
# Keep the two variables, for example in a file .env beside this one.
#
# For encryption at rest, enable the lines with root.key before the first start. Make that file with
# `ashlar root-key new`, on another disk than the volumes, and let the user 65532 read it.
name: ashlar

services:
  ashlar:
    image: ${ASHLAR_IMAGE:-ashlar}
    # The image is built or loaded here. An image of that name in a registry is somebody else's.
    pull_policy: never
    hostname: ashlar
    command: [server, /data]
    environment:
      ASHLAR_SERVER_ACCESS_KEY: ${ASHLAR_SERVER_ACCESS_KEY:?name the first S3 key}
      ASHLAR_SERVER_SECRET_KEY: ${ASHLAR_SERVER_SECRET_KEY:?give the first S3 key a secret}
      ASHLAR_SERVER_BUCKETS: ${ASHLAR_SERVER_BUCKETS:-}
      ASHLAR_SERVER_ALLOW_HTTP: "true"
      # Links use these. Change them with the ports, or behind a proxy.
      ASHLAR_SERVER_S3_URL: ${ASHLAR_SERVER_S3_URL:-http://127.0.0.1:7480}
      ASHLAR_SERVER_CONSOLE_URL: ${ASHLAR_SERVER_CONSOLE_URL:-http://127.0.0.1:7490}
      #ASHLAR_SERVER_ROOT_KEY_FILE: /run/secrets/root.key
    #secrets: [root.key]
    ports: ["127.0.0.1:7480:7480", "127.0.0.1:7490:7490"]
    volumes: ["data:/data"]
    restart: unless-stopped
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

#secrets:
#  root.key: {file: /etc/ashlar/root.key}

volumes:
  data:
