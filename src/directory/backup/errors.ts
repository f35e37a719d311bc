/**
 * The error of saving, reading and restoring backups. It has a cause and a remedy, which the CLI
 * and the Recover call each put into one line.
 */

export class BackupError extends Error {
  override readonly name = "BackupError";
  readonly remedy: string;

  constructor(message: string, remedy: string, cause?: unknown) {
    super(message, { cause });
    this.remedy = remedy;
  }
}

export function damagedBackup(found: string): BackupError {
  return new BackupError(`the backup is damaged: ${found}`, "use another copy or an older backup");
}

export class NoSurvivingCopy extends BackupError {
  readonly group: number;

  constructor(group: number) {
    super(
      `no surviving server has a copy of group ${group}`,
      "start one that has, or stop all servers and restore a backup",
    );
    this.group = group;
  }
}
