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
// it names only standard error, so any socket counts too.
func IsJournal(w io.Writer, env func(name string) (string, bool)) bool {
	stream, _ := env("JOURNAL_STREAM")
	f, isFile := w.(*os.File)
	if stream == "" || !isFile {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	isNamed := ok && stream == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
	return isNamed || info.Mode()&fs.ModeSocket != 0
}
