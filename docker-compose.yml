# Three servers on one machine, for trying things out: no TLS, so keep it off open networks.
#   docker compose up --build
#   docker compose exec cadastre-1 cadastre --help
# Needs Compose 2.23.1 or later, for configs with inline content.
name: cadastre

x-server: &server
  image: cadastre
  build:
    context: .
    dockerfile: deploy/Dockerfile
  init: true
  restart: unless-stopped
  stop_grace_period: 15s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    CADASTRE_ENDPOINTS: cadastre-1:7400,cadastre-2:7400,cadastre-3:7400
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
    configs: [{ source: config-1, target: /etc/cadastre/config.yaml }]
  cadastre-2:
    <<: *server
    hostname: cadastre-2
    ports: ["127.0.0.1:7410:7400", "127.0.0.1:7412:7402"]
    volumes: ["data-2:/var/lib/cadastre"]
    configs: [{ source: config-2, target: /etc/cadastre/config.yaml }]
  cadastre-3:
    <<: *server
    hostname: cadastre-3
    ports: ["127.0.0.1:7420:7400", "127.0.0.1:7422:7402"]
    volumes: ["data-3:/var/lib/cadastre"]
    configs: [{ source: config-3, target: /etc/cadastre/config.yaml }]

volumes:
  data-1: {}
  data-2: {}
  data-3: {}

configs:
  config-1:
    content: |
      server: {id: 1, dataDir: /var/lib/cadastre}
      listen: {grpc: "0.0.0.0:7400", peer: "0.0.0.0:7401", http: "0.0.0.0:7402"}
      cluster:
        name: demo
        servers:
          - {id: 1, grpc: "cadastre-1:7400", peer: "cadastre-1:7401", http: "cadastre-1:7402"}
          - {id: 2, grpc: "cadastre-2:7400", peer: "cadastre-2:7401", http: "cadastre-2:7402"}
          - {id: 3, grpc: "cadastre-3:7400", peer: "cadastre-3:7401", http: "cadastre-3:7402"}
  config-2:
    content: |
      server: {id: 2, dataDir: /var/lib/cadastre}
      listen: {grpc: "0.0.0.0:7400", peer: "0.0.0.0:7401", http: "0.0.0.0:7402"}
      cluster:
        name: demo
        servers:
          - {id: 1, grpc: "cadastre-1:7400", peer: "cadastre-1:7401", http: "cadastre-1:7402"}
          - {id: 2, grpc: "cadastre-2:7400", peer: "cadastre-2:7401", http: "cadastre-2:7402"}
          - {id: 3, grpc: "cadastre-3:7400", peer: "cadastre-3:7401", http: "cadastre-3:7402"}
  config-3:
    content: |
      server: {id: 3, dataDir: /var/lib/cadastre}
      listen: {grpc: "0.0.0.0:7400", peer: "0.0.0.0:7401", http: "0.0.0.0:7402"}
      cluster:
        name: demo
        servers:
          - {id: 1, grpc: "cadastre-1:7400", peer: "cadastre-1:7401", http: "cadastre-1:7402"}
          - {id: 2, grpc: "cadastre-2:7400", peer: "cadastre-2:7401", http: "cadastre-2:7402"}
          - {id: 3, grpc: "cadastre-3:7400", peer: "cadastre-3:7401", http: "cadastre-3:7402"}
