# Three nodes on one machine; see docs/operate/containers.md.
# After the very first start, run `docker compose exec dougong1 dougong init`.
name: dougong

x-node: &node
  image: ${DOUGONG_IMAGE:-localhost/dougong}
  environment:
    DOUGONG_CLUSTER: dougong1:17379,dougong2:17379,dougong3:17379
    DOUGONG_AUTO_JOIN: "yes"
    # Empty volumes found nothing by themselves, as they may stand in for lost ones.
    DOUGONG_AWAIT_INIT: "yes"
    DOUGONG_LISTEN_PEERS: 0.0.0.0:17379
    DOUGONG_LISTEN_CLUSTER_CLIENTS: 0.0.0.0:7479
    # DOUGONG_LISTEN_ZOOKEEPER: 0.0.0.0:2181
    DOUGONG_HTTP: 0.0.0.0:7879
    # Without TLS, any container of this network can act as a node.
    DOUGONG_INSECURE: "yes"
    DOUGONG_REQUIREPASS: &password ${DOUGONG_AUTH:?set it to the password}
    # These let `dougong` and `redis-cli` log in from within the container.
    DOUGONG_AUTH: *password
    REDISCLI_AUTH: *password
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: {nofile: 65536}
  mem_limit: 2g
  restart: unless-stopped
  stop_grace_period: 2m

services:
  dougong1:
    <<: *node
    command: [server, --peer, "dougong1:17379"]
    ports: ["127.0.0.1:7379:7379", "127.0.0.1:7879:7879"]
    volumes: ["data1:/data"]
  dougong2:
    <<: *node
    command: [server, --peer, "dougong2:17379"]
    ports: ["127.0.0.1:7380:7379", "127.0.0.1:7880:7879"]
    volumes: ["data2:/data"]
  dougong3:
    <<: *node
    command: [server, --peer, "dougong3:17379"]
    ports: ["127.0.0.1:7381:7379", "127.0.0.1:7881:7879"]
    volumes: ["data3:/data"]

volumes:
  data1:
  data2:
  data3:
