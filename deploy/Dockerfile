# The image of one Cadastre server, which also holds the command line client.
# Built from the top of the repository: docker build -f deploy/Dockerfile -t cadastre .
FROM node:26-slim AS build
WORKDIR /app
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY tsconfig.json ./
COPY proto proto
COPY src src
COPY .ci .ci
RUN node .ci/bootstrap.mjs build && npm prune --omit=dev --ignore-scripts --no-audit --no-fund

FROM node:26-slim
ENV NODE_ENV=production
WORKDIR /app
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
