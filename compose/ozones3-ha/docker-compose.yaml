# Three metadata servers, five datanodes and two S3 gateways. One of each may fail without the loss of
# an acknowledged write. If the leader of the metadata servers fails, writes stop for about a second.
#
#   docker-compose up -d                          builds the image if there is none, and starts
#   make up-ha                                    the same with the Go of this machine
#   docker-compose exec om1 ozone admin om roles  who leads
#   docker-compose down                           stops; data is kept in the volumes
#   docker-compose down --volumes                 stops and deletes all data
#
# S3 is at http://localhost:9878 and http://localhost:9879. Use a load balancer, or give
# clients both addresses. The pages of the metadata servers are at http://localhost:9874, 9875 and 9876.
# To survive the loss of a machine, run the containers on several machines, with the same
# settings.
#
# Any access key works, so only this machine can reach the ports. ../README.md says how to let others in.

x-server: &server
  image: mini-ozone:${MINI_OZONE_TAG:-latest}
  pull_policy: never # the image is built here, and is in no registry
  user: "1000:1000"
  env_file: docker-config
  environment: &published
    OZONE-SITE.XML_mini.published.ip: ${MINI_OZONE_IP:-127.0.0.1}
  restart: unless-stopped
  stop_grace_period: 90s
  # The root file system is read-only, and processes cannot gain privileges: a server
  # needs only its volume and its ports.
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: 20m, max-file: "5"}

services:
  om1:
    <<: *server
    build: # the image of all services, if it does not exist yet
      context: ../..
      dockerfile: compose/Dockerfile
    command: [om]
    environment:
      <<: *published
      OZONE-SITE.XML_ozone.om.node.id: om1
    ports: ["${MINI_OZONE_IP:-127.0.0.1}:9874:9874"]
    working_dir: /root
    volumes: ["om1-data:/data", "home:/root", "tmp:/tmp"]
    # Starting a check is expensive, so each one watches a ready server for two minutes, and ends early at a change.
    healthcheck: &health
      test: [CMD, om, healthcheck, --watch=2m]
      interval: 2s
      timeout: 4m
      retries: 8
      start_period: 5m

  om2:
    <<: *server
    command: [om]
    environment:
      <<: *published
      OZONE-SITE.XML_ozone.om.node.id: om2
    ports: ["${MINI_OZONE_IP:-127.0.0.1}:9875:9874"]
    working_dir: /root
    volumes: ["om2-data:/data", "home:/root", "tmp:/tmp"]
    healthcheck:
      <<: *health

  om3:
    <<: *server
    command: [om]
    environment:
      <<: *published
      OZONE-SITE.XML_ozone.om.node.id: om3
    ports: ["${MINI_OZONE_IP:-127.0.0.1}:9876:9874"]
    working_dir: /root
    volumes: ["om3-data:/data", "home:/root", "tmp:/tmp"]
    healthcheck:
      <<: *health

  # All datanodes share one volume. Each takes the first subdirectory
  # /data/hdds/slot-N that no other one has locked (flock), and keeps its identity and its
  # blocks there. On several machines, each has its own volume.
  datanode:
    <<: *server
    command: [datanode]
    scale: 5
    volumes: ["datanode-data:/data"]
    healthcheck:
      <<: *health
      test: [CMD, datanode, healthcheck, --watch=2m]

  s3g1:
    <<: *server
    command: [s3g]
    # The cluster key of server-side encryption (SSE-S3), the same for both gateways. The
    # default key is public: see ozones3.
    environment: &gateway
      <<: *published
      OZONE_SSE_KEYS: ${OZONE_SSE_KEYS:-demo:YSBwdWJsaWMga2V5LCBmb3IgZGVtbyB1c2Ugb25seS4=}
      # The administrator of secure mode. Set both in .env, which git ignores.
      OZONE_ROOT_ACCESS_KEY: ${MINI_OZONE_ROOT_USER:-}
      OZONE_ROOT_SECRET_KEY: ${MINI_OZONE_ROOT_PASSWORD:-}
      TMPDIR: /scratch # for "ozone backup restore"; only root can write to a tmpfs at a folder of the image
    ports: ["${MINI_OZONE_IP:-127.0.0.1}:9878:9878"]
    tmpfs: [/tmp, /scratch, /data]
    healthcheck:
      <<: *health
      test: [CMD, s3g, healthcheck, --watch=2m]

  s3g2:
    <<: *server
    command: [s3g]
    environment: *gateway
    ports: ["${MINI_OZONE_IP:-127.0.0.1}:9879:9878"]
    tmpfs: [/tmp, /scratch, /data]
    healthcheck:
      <<: *health
      test: [CMD, s3g, healthcheck, --watch=2m]

volumes:
  om1-data:
  om2-data:
  om3-data:
  datanode-data:
  # For the files of those who run `ozone` in an om container. `docker cp` cannot reach a tmpfs.
  home:
  tmp:
