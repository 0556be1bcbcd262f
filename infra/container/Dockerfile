# The image of `strandline run`. From the root of the repository:
#
#   docker build --file infra/container/Dockerfile --tag strandline .
#   docker run --env-file .env --volume ./strandline.yaml:/config/strandline.yaml:ro strandline
#
# The config is any that the command finds in /config, such as strandline.yaml or strandline.config.ts.
# Secrets come by variables, or by files: STRANDLINE_DATABASE_URL_FILE=/run/secrets/database-url with env('STRANDLINE_DATABASE_URL').
# With --read-only, add --volume /tmp: verify and automatic repair write temporary files there.
# File offsets belong in /var/lib/strandline, with --volume strandline-offsets:/var/lib/strandline.

FROM node:26-bookworm-slim AS build
WORKDIR /build
COPY . .
RUN npm ci --no-audit --no-fund && npx turbo run build --filter=strandline --output-logs=errors-only
# What the image runs and nothing else: what its packages depend on, their code, and no tool.
RUN rm -rf node_modules \
 && npm ci --no-audit --no-fund --omit=dev --workspace strandline --include-workspace-root=false \
 && node infra/container/stage.mjs /image \
 && mkdir /empty

FROM node:26-bookworm-slim
# The variable keeps the config in /config when a derived image changes WORKDIR.
ENV NODE_ENV=production STRANDLINE_CONFIG=/config STRANDLINE_ADMIN=0.0.0.0:9464
COPY --from=build /image /opt/strandline
# Messages print commands as `strandline …`, which must work with docker exec and kubectl exec.
RUN ln -s /opt/strandline/packages/strandline/bin/strandline.js /usr/local/bin/strandline
# A new named volume gets the owner of the folder that it covers. Without one it would belong to root.
COPY --from=build --chown=node:node /empty /var/lib/strandline
USER node
WORKDIR /config
EXPOSE 9464
# Whether it answers at all. Swarm and ECS restart what fails this, and that helps only a process that does not answer any
# more: what stands still although there is work (/healthz) needs somebody to look, and a long comparison of the outbox
# with the history (/readyz) needs time.
HEALTHCHECK --interval=30s --timeout=10s --start-period=30s --retries=3 \
  CMD ["node", "/opt/strandline/packages/strandline/bin/strandline.js", "health", "--probe", "livez"]
# Ends in order: what is in flight may end. Give it longer than drainTimeout: docker stop --timeout 45.
STOPSIGNAL SIGTERM
ENTRYPOINT ["node", "/opt/strandline/packages/strandline/bin/strandline.js"]
CMD ["run"]
