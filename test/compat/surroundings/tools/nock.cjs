// For `node --require`: nock mocks a host that nothing calls, and passes on all other requests.
require("nock")("http://billing.invalid").get("/").reply(200);
