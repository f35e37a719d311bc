module.exports = { test: { include: ["in-vitest.mjs"], globals: true, testTimeout: 0 } };
