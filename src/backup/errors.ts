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

export function noSurvivingCopy(group: number): BackupError {
  return new BackupError(`no surviving server has a copy of group ${group}`, "restore a backup");
}
