# Three metaservers, three blockservers, a gateway and a console, each in a container. Keys are required.
# S3 is at http://127.0.0.1:7480, and the console at http://127.0.0.1:7490. On one host it does not survive that host.
#
# The first metaserver begins the cluster, and logs a line with a join token for each role:
#
#   docker build --target ashlar -t ashlar .
#   export COMPOSE_FILE=deploy/compose/separate-roles.yaml
#   BOOTSTRAP=true docker compose up -d meta1
#   docker compose logs meta1
#   docker compose run --rm console login meta1:7430 --token ADMIN-TOKEN
#   META_TOKEN=… BLOCK_TOKEN=… GATEWAY_TOKEN=… docker compose up -d --wait
#   docker compose exec console ashlar key create --name first --allow 'all:*'
#   docker compose exec console ashlar cluster recovery-key
#
# Later starts need no variable. Never keep BOOTSTRAP or FORMAT in a file .env.
# If a blockserver has lost its volume, start it once with a new token, and go on as docs/recover/machine.md says:
#
#   FORMAT=true BLOCK_TOKEN=… docker compose up -d block1
name: ashlar-roles

x-role: &role
  image: ${ASHLAR_IMAGE:-ashlar}
  # The image is built or loaded here. An image of that name in a registry is somebody else's.
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # The image's check asks the S3 port.
  healthcheck: {disable: true}

x-metaservers: &metaservers meta1:7430,meta2:7430,meta3:7430

x-meta: &meta
  ASHLAR_METASERVER_DIR: /data/meta
  ASHLAR_METASERVER_REQUIRE_KEYS: "true"
  ASHLAR_METASERVER_JOIN: *metaservers
  ASHLAR_METASERVER_TOKEN: ${META_TOKEN:-}

x-block: &block
  ASHLAR_BLOCKSERVER_DATA: /data/blocks
  ASHLAR_BLOCKSERVER_JOIN: *metaservers
  ASHLAR_BLOCKSERVER_TOKEN: ${BLOCK_TOKEN:-}

services:
  meta1:
    <<: *role
    hostname: meta1
    command: [metaserver, --listen, meta1, "--bootstrap=${BOOTSTRAP:-false}"]
    environment: *meta
    volumes: ["meta1:/data"]
  meta2:
    <<: *role
    hostname: meta2
    command: [metaserver, --listen, meta2]
    environment: *meta
    volumes: ["meta2:/data"]
  meta3:
    <<: *role
    hostname: meta3
    command: [metaserver, --listen, meta3]
    environment: *meta
    volumes: ["meta3:/data"]
  block1:
    <<: *role
    hostname: block1
    command: [blockserver, --listen, block1, "--format=${FORMAT:-false}"]
    environment: *block
    volumes: ["block1:/data"]
  block2:
    <<: *role
    hostname: block2
    command: [blockserver, --listen, block2, "--format=${FORMAT:-false}"]
    environment: *block
    volumes: ["block2:/data"]
  block3:
    <<: *role
    hostname: block3
    command: [blockserver, --listen, block3, "--format=${FORMAT:-false}"]
    environment: *block
    volumes: ["block3:/data"]
  s3:
    <<: *role
    hostname: s3
    command: [s3, --dir, /data/gateway, --listen, ":7480", --allow-http, --s3-url, "http://127.0.0.1:7480"]
    environment:
      ASHLAR_S3_JOIN: *metaservers
      ASHLAR_S3_TOKEN: ${GATEWAY_TOKEN:-}
    healthcheck: {}
    # Shared links have this name. The console resolves it here, and browsers to loopback.
    networks: {default: {aliases: [s3.localhost]}}
    ports: ["127.0.0.1:7480:7480"]
    volumes: ["s3:/data"]
  # Its volume has the login of an operator.
  console:
    <<: *role
    hostname: console
    command: [console, --listen, ":7490", --allow-http, --console-url, "http://127.0.0.1:7490", --gateway, "http://s3.localhost:7480"]
    environment:
      XDG_CONFIG_HOME: /data
    ports: ["127.0.0.1:7490:7490"]
    volumes: ["console:/data"]

volumes:
  meta1:
  meta2:
  meta3:
  block1:
  block2:
  block3:
  s3:
  console:
