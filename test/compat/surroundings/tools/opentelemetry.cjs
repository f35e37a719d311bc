// For `node --require`, after the preload of the tracing tests: it adds the spans of undici.
const { UndiciInstrumentation } = require("@opentelemetry/instrumentation-undici");

new UndiciInstrumentation().enable();
