// Users' text on every path by which a verb prints.
import { expect, test } from "vitest";
import type { CliContext, CommandModule } from "../../../src/cli/context.ts";
import { CliError } from "../../../src/cli/messages/failure.ts";
import { fieldLines, tableLines } from "../../../src/cli/render/table.ts";
import { run } from "../run-cli.ts";

const LABEL = "a\nforged\u001b[31m\u202e";
const ESCAPED = String.raw`a\nforged\u001b[31m\u202e`;

function verb(action: (context: CliContext) => void): CommandModule[] {
  return [
    { register: (program, context) => void program.command("do").action(() => action(context)) },
  ];
}

const TABLE = verb((context) =>
  context.print({
    json: () => ({ label: LABEL }),
    text: () =>
      tableLines([{ title: "LABEL" }, { title: "N" }], [[LABEL, "1"]], context.options).join("\n"),
  }),
);

test("a cell cannot forge a row or a style, and the table's own style stays", async () => {
  const { stdout } = await run(["do"], TABLE, { columns: 80 });
  expect(stdout).toBe(`\u001b[1m${"LABEL".padEnd(ESCAPED.length)}  N\u001b[22m\n${ESCAPED}  1\n`);
  expect(fieldLines([["label", LABEL]])).toEqual([`label  ${ESCAPED}`]);
});

test("JSON keeps the value and holds no raw control character", async () => {
  const { stdout } = await run(["do", "-o", "json"], TABLE);
  expect(stdout).toBe(`{"label":"${ESCAPED}"}\n`);
  expect(JSON.parse(stdout)).toEqual({ label: LABEL });
});

test("a note and a failure stay one line each", async () => {
  const failing = verb((context) => {
    context.note(LABEL);
    throw new CliError({ message: "bad\rname", remedy: `rename ${LABEL}` });
  });
  const { stderr } = await run(["do"], failing);
  expect(stderr).toBe(`${ESCAPED}\ncadastre: bad\\rname. Rename ${ESCAPED}.\n`);
});

test.each([undefined, 80])("direct writes are escaped too (columns: %s)", async (columns) => {
  const direct = verb(({ stdout }) => stdout.write("\u001b[2J\u001b[8mx\r\n"));
  const { stdout } = await run(["do"], direct, columns === undefined ? {} : { columns });
  expect(stdout).toBe("\\u001b[2J\\u001b[8mx\\r\n");
});
