@rem The npm scripts start with `exec`, so that no POSIX shell keeps their signals to itself.
@rem cmd.exe has no such command, so they first put this folder on its path. In a POSIX shell,
@rem that `set` only assigns a positional parameter.
@%*
