package serve

import (
	"io"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/server/systemd"
)

// mayPrintSecret decides whether a server may print a secret to out. Whatever is no terminal may be a log that others
// read for years, so it gets only a secret that the command line asks for. The journal is always such a log.
func mayPrintSecret(a *app.App, out io.Writer, isAskedFor bool) bool {
	if terminal.IsTerminal(out) {
		return true
	}
	return isAskedFor && !systemd.IsJournal(out, a.Env)
}
