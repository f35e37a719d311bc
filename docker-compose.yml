# Three servers on one machine, for trying things out: no TLS, so keep it off open networks.
#   docker compose up --build
#   docker compose exec cadastre-1 cadastre --help
name: cadastre

# Settings come from the environment: Compose cannot put inline configs into a read-only container.
x-settings: &settings
  CADASTRE_SERVER_DATA_DIR: /var/lib/cadastre
  CADASTRE_LISTEN_GRPC: 0.0.0.0:7400
  CADASTRE_LISTEN_PEER: 0.0.0.0:7401
  CADASTRE_LISTEN_HTTP: 0.0.0.0:7402
  CADASTRE_CLUSTER_NAME: demo
  CADASTRE_CLUSTER_SERVERS: |
    - {id: 1, grpc: "cadastre-1:7400", peer: "cadastre-1:7401", http: "cadastre-1:7402"}
    - {id: 2, grpc: "cadastre-2:7400", peer: "cadastre-2:7401", http: "cadastre-2:7402"}
    - {id: 3, grpc: "cadastre-3:7400", peer: "cadastre-3:7401", http: "cadastre-3:7402"}
  # For the CLI inside the containers.
  CADASTRE_ENDPOINTS: cadastre-1:7400,cadastre-2:7400,cadastre-3:7400

x-server: &server
  # No `image`: parallel builds of one tag collide. Each service gets its own tag on shared layers.
  build:
    context: .
    dockerfile: deploy/Dockerfile
  command: [serve]
  init: true
  restart: unless-stopped
  stop_grace_period: 15s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - |
        const exit = (ok) => process.exit(ok ? 0 : 1);
        fetch("http://127.0.0.1:7402/readyz").then((answer) => exit(answer.ok), () => exit(false));
    interval: 5s
    timeout: 3s
    retries: 3
    start_period: 20s

services:
  cadastre-1:
    <<: *server
    hostname: cadastre-1
    ports: ["127.0.0.1:7400:7400", "127.0.0.1:7402:7402"]
    volumes: ["data-1:/var/lib/cadastre"]
    environment: { <<: *settings, CADASTRE_SERVER_ID: "1" }
  cadastre-2:
    <<: *server
    hostname: cadastre-2
    ports: ["127.0.0.1:7410:7400", "127.0.0.1:7412:7402"]
    volumes: ["data-2:/var/lib/cadastre"]
    environment: { <<: *settings, CADASTRE_SERVER_ID: "2" }
  cadastre-3:
    <<: *server
    hostname: cadastre-3
    ports: ["127.0.0.1:7420:7400", "127.0.0.1:7422:7402"]
    volumes: ["data-3:/var/lib/cadastre"]
    environment: { <<: *settings, CADASTRE_SERVER_ID: "3" }

volumes:
  data-1: {}
  data-2: {}
  data-3: {}
