# The image of one Cadastre server, which also holds the command line client.
# Built from the top of the repository: docker build -f deploy/Dockerfile -t cadastre .
FROM node:26-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends patchelf
WORKDIR /app
# Node needs libatomic, which slim images lack. This copy finds it in /app/lib, and also in app/lib
# beside itself, which is where deploy/kubernetes/deployment.yaml puts the two.
RUN mkdir lib && cp -L /usr/lib/*-linux-gnu/libatomic.so.1 lib && cp /usr/local/bin/node . \
  && patchelf --set-rpath '$ORIGIN/app/lib:/app/lib' node
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY tsconfig.json ./
COPY proto proto
COPY src src
COPY .ci .ci
RUN node .ci/bootstrap.mjs build && npm prune --omit=dev --ignore-scripts --no-audit --no-fund

FROM debian:trixie-slim
ENV NODE_ENV=production
WORKDIR /app
COPY --from=build /app/node /usr/local/bin/
COPY --from=build /app/lib lib
COPY --from=build /app/package.json ./
COPY --from=build /app/node_modules node_modules
COPY --from=build /app/dist dist
COPY --from=build /app/proto proto
COPY --from=build /app/src/cli/*.cjs src/cli/
# A named volume takes over the owner of the folder that it is first mounted on.
RUN ln -s /app/src/cli/cadastre.cjs /usr/local/bin/cadastre \
  && mkdir -p /var/lib/cadastre /etc/cadastre/tls \
  && chown 65532:65532 /var/lib/cadastre /etc/cadastre/tls
USER 65532:65532
VOLUME /var/lib/cadastre
# gRPC for clients, gRPC between servers, HTTP for health and metrics.
EXPOSE 7400 7401 7402
ENTRYPOINT ["cadastre"]
CMD ["serve", "--config", "/etc/cadastre/config.yaml"]
