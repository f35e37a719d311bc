// OpenTelemetry's HTTP instrumentation, for `node --require`. The spans stay in memory.
const { context, propagation, trace } = require("@opentelemetry/api");
const { AsyncLocalStorageContextManager } = require("@opentelemetry/context-async-hooks");
const { W3CTraceContextPropagator } = require("@opentelemetry/core");
const { HttpInstrumentation } = require("@opentelemetry/instrumentation-http");
const sdk = require("@opentelemetry/sdk-trace");

const exporter = new sdk.InMemorySpanExporter();
const spanProcessors = [new sdk.SimpleSpanProcessor({ exporter })];
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
propagation.setGlobalPropagator(new W3CTraceContextPropagator());
trace.setGlobalTracerProvider(new sdk.TracerProvider({ spanProcessors }));
new HttpInstrumentation().enable();
// The instrumentation wraps the module when it is first required. ES modules then get the wrappers.
require("node:http");
require("node:module").syncBuiltinESMExports();

module.exports = exporter;
