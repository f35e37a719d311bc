// The application as a program of its own.
import { connect } from "cadastre";
import { openLevelStore } from "cadastre/level";
import { run } from "./application.cjs";

await run({ connect, openLevelStore });
