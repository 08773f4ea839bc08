# One broker. Build from the root of the checkout: docker build -f docker/Dockerfile -t lograft .
FROM node:20-bookworm-slim AS build
WORKDIR /lograft
COPY package.json package-lock.json ./
RUN npm ci
COPY tsconfig.json ./
COPY src src
COPY client client
RUN npm run build:product && npm prune --omit=dev

FROM node:20-bookworm-slim
WORKDIR /lograft
COPY --from=build /lograft/package.json ./
COPY --from=build /lograft/node_modules node_modules
COPY --from=build /lograft/build/bundle build/bundle
RUN mkdir /data && chown node:node /data
USER node
VOLUME /data
EXPOSE 9092
# SIGTERM reaches the broker itself: it flushes and exits within 10 s.
ENTRYPOINT ["node", "build/bundle/cli/lograft.js", "start", "--host", "0.0.0.0", "--data-dir", "/data", "--no-http"]
# What clients are told; override it with the address at which they reach the container.
CMD ["--advertised", "127.0.0.1:9092"]
