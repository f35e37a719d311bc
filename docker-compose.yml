# The whole product on one machine, with TLS: three servers, a router, three storage nodes with
# their shared store, and Prometheus at http://127.0.0.1:9090. It is for trying things out: every
# container can read every key.
#   docker compose up --build
#   docker compose exec cadastre-1 cadastre status
#   docker compose exec cadastre-1 cadastre demo load --keyspace demo
name: cadastre

# Settings come from the environment: Compose cannot put inline configs into a read-only container.
x-client: &client
  CADASTRE_ENDPOINTS: cadastre-1:7400,cadastre-2:7400,cadastre-3:7400
  CADASTRE_TLS_CA: /etc/cadastre/tls/ca.pem

# For the CLI inside the containers. A server's flags override it with the server's own certificate.
x-admin: &admin
  <<: *client
  CADASTRE_TLS_CERT: /etc/cadastre/tls/admin.pem
  CADASTRE_TLS_KEY: /etc/cadastre/tls/admin-key.pem

x-settings: &settings
  <<: *admin
  CADASTRE_SERVER_DATA_DIR: /var/lib/cadastre
  CADASTRE_LISTEN_GRPC: 0.0.0.0:7400
  CADASTRE_LISTEN_PEER: 0.0.0.0:7401
  CADASTRE_LISTEN_HTTP: 0.0.0.0:7402
  # Holds the cluster version during an upgrade (docs/operate/back-up-and-upgrade.md). Empty: no hold.
  CADASTRE_MAX_CLUSTER_VERSION: ${CADASTRE_MAX_CLUSTER_VERSION:-}
  CADASTRE_CLUSTER_NAME: demo
  CADASTRE_CLUSTER_SERVERS: |
    - {id: 1, grpc: "cadastre-1:7400", peer: "cadastre-1:7401", http: "cadastre-1:7402"}
    - {id: 2, grpc: "cadastre-2:7400", peer: "cadastre-2:7401", http: "cadastre-2:7402"}
    - {id: 3, grpc: "cadastre-3:7400", peer: "cadastre-3:7401", http: "cadastre-3:7402"}

x-container: &container
  init: true
  restart: unless-stopped
  stop_grace_period: 15s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-cadastre: &cadastre
  <<: *container
  # No `image`: parallel builds of one tag collide. Each service gets its own tag on shared layers.
  build:
    context: .
    dockerfile: deploy/Dockerfile
  depends_on:
    certs: { condition: service_completed_successfully }

x-server: &server
  <<: *cadastre
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - |
        const ca = fs.readFileSync(process.env.CADASTRE_TLS_CA);
        https.get("https://127.0.0.1:7402/readyz", { ca }, ({ statusCode }) => {
          process.exit(statusCode === 200 ? 0 : 1);
        });
    interval: 5s
    timeout: 3s
    retries: 3
    start_period: 20s

x-node: &node
  <<: *cadastre
  # A node hands its ranges over before it exits (docs/build/timeouts.md).
  stop_grace_period: 40s
  depends_on:
    keyspace: { condition: service_completed_successfully }
    store-1: { condition: service_started }

services:
  certs:
    <<: *cadastre
    depends_on: {}
    restart: "no"
    volumes: ["tls:/etc/cadastre/tls"]
    entrypoint: [sh, -ec]
    command:
      - |
        cd /etc/cadastre/tls
        [ -f ca.pem ] || cadastre certs init --dir .
        issue() { cadastre certs issue "$$1" --role "$$2" --host "$$3,127.0.0.1" --dir . --yes; }
        for role in admin reader; do cadastre certs issue $$role --role $$role --dir . --yes; done
        issue server-1 peer cadastre-1
        issue server-2 peer cadastre-2
        issue server-3 peer cadastre-3
        issue router router router-1
        issue n1 node node-1
        issue n2 node node-2
        issue n3 node node-3

  cadastre-1:
    <<: *server
    hostname: cadastre-1
    command: serve --tls-cert /etc/cadastre/tls/server-1.pem --tls-key /etc/cadastre/tls/server-1-key.pem
    ports: ["127.0.0.1:7400:7400", "127.0.0.1:7402:7402"]
    volumes: ["data-1:/var/lib/cadastre", "tls:/etc/cadastre/tls:ro"]
    environment: { <<: *settings, CADASTRE_SERVER_ID: "1" }
  cadastre-2:
    <<: *server
    hostname: cadastre-2
    command: serve --tls-cert /etc/cadastre/tls/server-2.pem --tls-key /etc/cadastre/tls/server-2-key.pem
    ports: ["127.0.0.1:7410:7400", "127.0.0.1:7412:7402"]
    volumes: ["data-2:/var/lib/cadastre", "tls:/etc/cadastre/tls:ro"]
    environment: { <<: *settings, CADASTRE_SERVER_ID: "2" }
  cadastre-3:
    <<: *server
    hostname: cadastre-3
    command: serve --tls-cert /etc/cadastre/tls/server-3.pem --tls-key /etc/cadastre/tls/server-3-key.pem
    ports: ["127.0.0.1:7420:7400", "127.0.0.1:7422:7402"]
    volumes: ["data-3:/var/lib/cadastre", "tls:/etc/cadastre/tls:ro"]
    environment: { <<: *settings, CADASTRE_SERVER_ID: "3" }

  router-1:
    <<: *cadastre
    command: router --listen 0.0.0.0:7700 --http 0.0.0.0:7702
    ports: ["127.0.0.1:7700:7700"]
    volumes: ["tls:/etc/cadastre/tls:ro"]
    environment:
      <<: *client
      CADASTRE_TLS_CERT: /etc/cadastre/tls/router.pem
      CADASTRE_TLS_KEY: /etc/cadastre/tls/router-key.pem

  keyspace:
    <<: *cadastre
    depends_on:
      cadastre-1: { condition: service_healthy }
    restart: "no"
    command: keyspace create demo --if-not-exists --kind hash --partitions 12 --placement auto --data shared --timeout 30s
    volumes: ["tls:/etc/cadastre/tls:ro"]
    environment: *admin

  store-1:
    <<: *cadastre
    command: demo store --listen store-1:7600 --data-dir /var/lib/cadastre
    volumes: ["store-data:/var/lib/cadastre"]
  node-1:
    <<: *node
    command: demo node n1 --listen node-1:7600 --keyspace demo --store store-1:7600 --data-dir /var/lib/cadastre
    volumes: ["n1-data:/var/lib/cadastre", "tls:/etc/cadastre/tls:ro"]
    environment:
      <<: *client
      CADASTRE_TLS_CERT: /etc/cadastre/tls/n1.pem
      CADASTRE_TLS_KEY: /etc/cadastre/tls/n1-key.pem
  node-2:
    <<: *node
    command: demo node n2 --listen node-2:7600 --keyspace demo --store store-1:7600 --data-dir /var/lib/cadastre
    volumes: ["n2-data:/var/lib/cadastre", "tls:/etc/cadastre/tls:ro"]
    environment:
      <<: *client
      CADASTRE_TLS_CERT: /etc/cadastre/tls/n2.pem
      CADASTRE_TLS_KEY: /etc/cadastre/tls/n2-key.pem
  node-3:
    <<: *node
    command: demo node n3 --listen node-3:7600 --keyspace demo --store store-1:7600 --data-dir /var/lib/cadastre
    volumes: ["n3-data:/var/lib/cadastre", "tls:/etc/cadastre/tls:ro"]
    environment:
      <<: *client
      CADASTRE_TLS_CERT: /etc/cadastre/tls/n3.pem
      CADASTRE_TLS_KEY: /etc/cadastre/tls/n3-key.pem

  prometheus:
    <<: *container
    image: prom/prometheus:v2.53.0
    depends_on:
      certs: { condition: service_completed_successfully }
    # The owner of the reader's key.
    user: "65532"
    command: --config.file=/etc/prometheus/prometheus.yml --storage.tsdb.path=/tmp/prometheus --web.listen-address=0.0.0.0:9090
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["./deploy/prometheus:/etc/prometheus:ro", "tls:/etc/cadastre/tls:ro"]

volumes:
  tls: {}
  data-1: {}
  data-2: {}
  data-3: {}
  store-data: {}
  n1-data: {}
  n2-data: {}
  n3-data: {}
