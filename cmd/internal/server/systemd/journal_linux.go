package systemd

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// IsJournal reports whether w leads to systemd's journal, which the group adm and log shippers read. Children inherit
// JOURNAL_STREAM, so it counts only if it names w, as systemd.exec(5) asks. If both outputs have a socket of their own,
// it names only standard error, so a socket beside that one counts too.
func IsJournal(w io.Writer, env func(name string) (string, bool)) bool {
	stream, _ := env("JOURNAL_STREAM")
	f, isFile := w.(*os.File)
	if stream == "" || !isFile {
		return false
	}
	info, err := f.Stat()
	isSocket := err == nil && info.Mode()&fs.ModeSocket != 0
	return isStream(f, stream) || isSocket && isStream(os.Stderr, stream)
}

func isStream(f *os.File, stream string) bool {
	info, err := f.Stat()
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stream == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}
