# ozones3 in secure mode, with three datanodes and copies.
# Requests must be signed by a user. The connections between servers
# are encrypted with the admin key, which all of them have.
#
#   docker-compose up -d                          builds the image if there is none, and starts
#   make up-secure                                the same with the Go of this machine
#   docker-compose exec om ozone s3 getsecret -u alice     a user and its secret
#   docker-compose down                           stops; data and keys are kept
#   docker-compose down --volumes                 stops and deletes all data
#
# om creates the admin key at its first start, in the volume `keys`, which all services
# share. The key that encrypts S3 secrets is in om's own volume. The ports are those of
# ozones3. The web pages require the token that `docker-compose exec om ozone admin token` prints.

x-server: &server
  image: mini-ozone:${MINI_OZONE_TAG:-latest}
  pull_policy: never # the image is built here, and is in no registry
  user: "1000:1000"
  env_file: docker-config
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
  om:
    <<: *server
    build: # the image of all services, if it does not exist yet
      context: ../..
      dockerfile: compose/Dockerfile
    command: [om]
    ports: ["9874:9874"]
    working_dir: /root
    volumes: ["om-data:/data", "keys:/keys", "home:/root", "tmp:/tmp"]
    # Starting a check is expensive, so each one watches a ready server for two minutes, and ends early at a change.
    healthcheck: &health
      test: [CMD, om, healthcheck, --watch=2m]
      interval: 2s
      timeout: 4m
      retries: 8
      start_period: 5m

  # All datanodes share one volume. Each takes the first subdirectory
  # /data/hdds/slot-N that no other one has locked (flock), and keeps its identity and its
  # blocks there. So the data survives down and up, restarts and recreation, and a
  # scaled service does not need a volume for each container.
  datanode:
    <<: *server
    command: [datanode]
    scale: 3
    volumes: ["datanode-data:/data", "keys:/keys:ro", "sockets:/sockets"]
    depends_on:
      om: {condition: service_healthy}
    healthcheck:
      <<: *health
      test: [CMD, datanode, healthcheck, --watch=2m]

  s3g:
    <<: *server
    command: [s3g]
    # The cluster keys of server-side encryption (SSE-S3). Without them it is 501.
    #   export OZONE_SSE_KEYS=k1:$(openssl rand -base64 32)
    # Keep them: without them, encrypted objects are lost. See docs/guides/encryption.md.
    environment:
      OZONE_SSE_KEYS: ${OZONE_SSE_KEYS:-}
      # The administrator of secure mode. Set both in .env, which git ignores.
      OZONE_ROOT_ACCESS_KEY: ${MINI_OZONE_ROOT_USER:-}
      OZONE_ROOT_SECRET_KEY: ${MINI_OZONE_ROOT_PASSWORD:-}
      TMPDIR: /scratch # for "ozone backup restore"; only root can write to a tmpfs at a folder of the image
    ports: ["9878:9878", "19878:19878"]
    tmpfs: [/tmp, /scratch, /data]
    volumes: ["keys:/keys:ro", "sockets:/sockets:ro"]
    depends_on:
      om: {condition: service_healthy}
      datanode: {condition: service_healthy}
    healthcheck:
      <<: *health
      test: [CMD, s3g, healthcheck, --watch=2m]

volumes:
  om-data:
  datanode-data:
  keys:
  # For short-circuit reads. It is in memory, so that connecting never waits for a disk.
  sockets:
    driver_opts: {type: tmpfs, device: tmpfs, o: "size=1m,mode=0700,uid=1000,gid=1000"}
  # For the files of those who run `ozone` in an om container. `docker cp` cannot reach a tmpfs.
  home:
  tmp:
