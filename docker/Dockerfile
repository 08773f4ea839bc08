# One broker, or several with --brokers. From the root of the checkout: docker build -f docker/Dockerfile -t lograft .

# The full image has the compiler and the headers that lz4 needs.
FROM node:26 AS build
WORKDIR /lograft
ENV npm_package_config_node_gyp_nodedir=/usr/local JOBS=max
COPY package.json package-lock.json ./
# Without scripts/, this step builds nothing, so its layer outlasts a change of the source.
RUN npm ci --no-audit --no-fund
COPY tsconfig.json ./
COPY scripts scripts
COPY src src
COPY client client
# The build also writes the kafkajs package, which has copies of these files.
COPY LICENSE ./
COPY docs/kafkajs.md docs/
COPY docs/reference/kafkajs-differences.md docs/reference/
RUN node scripts/bundle.ts
# Nobody can add a package to a running container, so the optional provider of AWS roles becomes a dependency.
RUN roles=@aws-sdk/credential-provider-node \
  && npm pkg set "dependencies.$roles=*" \
  && npm pkg delete "devDependencies.$roles" "peerDependencies.$roles" "peerDependenciesMeta.$roles" \
  && npm prune --omit=dev --no-audit --no-fund
# The code cache halves the time of a start. It needs the same version of Node in both stages.
COPY docker/write-code-cache.js docker/
RUN node docker/write-code-cache.js && ls build/bundle/chunks/*.cache

FROM node:26-slim
WORKDIR /lograft
COPY --from=build /lograft/package.json ./
COPY --from=build /lograft/node_modules node_modules
COPY --from=build /lograft/build/bundle build/bundle
COPY docker/entrypoint.js docker/healthcheck.js docker/
# npm skips an optional package that fails to compile, and the broker would fall back to slower code.
RUN node -e "require('lz4'); require('snappy'); require('@koromix/koffi-linux-' + process.arch); require('@aws-sdk/credential-provider-node')"
# The last three directories are where compose files for Kafka's images put their data.
RUN mkdir bin && ln -s ../build/bundle/cli/lograft.js bin/lograft \
  && install -d -o 1000 -g 0 -m 775 /data /var/lib/kafka/data /bitnami/kafka/data /tmp/kraft-combined-logs
ENV PATH=/lograft/bin:$PATH \
  LOGRAFT_KAFKA_ENV=true \
  LOGRAFT_IMAGE_LOG_DIRS=/data
# Kubernetes can only verify runAsNonRoot for a numeric user. This is the base image's `node`.
USER 1000:1000
VOLUME /data
# Kafka clients, other brokers, and HTTP. The second opens only with a secret, certificates or lograft.peer.allow.anonymous.
EXPOSE 9092 9093 8081
HEALTHCHECK --interval=10s --timeout=10s --start-period=5m --retries=3 CMD ["node", "docker/healthcheck.js"]
# Arguments are flags of `lograft start`. The broker or its supervisor is process 1, and by default exits within 10 s of SIGTERM.
ENTRYPOINT ["node", "docker/entrypoint.js"]
CMD []
