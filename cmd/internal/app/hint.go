package app

import (
	"errors"
	"io/fs"
	"syscall"

	"github.com/ashlar/ashlar/protocol"
)

// hints say what to do after an error of a kind.
var hints = map[protocol.Kind]string{
	protocol.Unavailable:   "start the servers that do not respond; `ashlar doctor` names them",
	protocol.LayoutUnready: "start more blockservers, or wait until they have registered; `ashlar status` shows them",
	protocol.Busy:          "try again later, or with fewer requests at once",
	protocol.UnknownOutcome: "it may still take effect; `ashlar stat` shows whether it did. " +
		"It is safe to repeat a put or a get",
	protocol.WrongCluster: "--endpoints or --cluster names another cluster than the one you want",
	protocol.Full:         "add disks or blockservers, or free space on the disk that the error names; `ashlar status` shows what is used",
	protocol.DataLost:     "`ashlar block stat HASH` shows where the copies should be",
	protocol.NoSuchBucket: "`ashlar bucket list` lists the buckets, and `ashlar bucket create` makes one",
}

// serverHints replace other hints in commands that run servers, because the user then needs
// advice about the server's folder and ports.
var serverHints = map[protocol.Kind]string{
	protocol.Unavailable:  "run the same command again; it continues where this one stopped",
	protocol.Disk:         "repair the disk, then run the same command again; it continues where this one stopped",
	protocol.Full:         "free space on that disk, or move the folder to a larger one; then run the same command again",
	protocol.WrongCluster: "the folders, the addresses and the token must be those of one cluster; correct the one that is not",
}

// hinted is an error with a hint of its own.
type hinted struct {
	error
	hint string
}

// Unwrap returns the error without the hint.
func (h *hinted) Unwrap() error { return h.error }

// WithHint gives err a hint, which says what to do next and replaces the usual one of its
// kind. An empty hint means that err says it already.
func WithHint(err error, hint string) error {
	if err == nil {
		return nil
	}
	return &hinted{err, hint}
}

// hintFor returns what to do after err, or "".
func (a *App) hintFor(err error) string {
	var own *hinted
	switch {
	case errors.As(err, &own):
		return own.hint
	case errors.Is(err, syscall.EADDRINUSE):
		return "" // The error says which port it is, and what to do.
	case a.server && protocol.KindOf(err) == protocol.Disk && errors.Is(err, fs.ErrPermission):
		return "give the folder to the user who runs the server, after its disk is mounted: `chown -R USER: FOLDER`"
	case a.server && errors.Is(err, syscall.EROFS):
		return "the folder is read-only: see `dmesg` for a failed disk; a systemd unit needs it in ReadWritePaths, and a container needs a volume"
	case a.server:
		return serverHints[protocol.KindOf(err)]
	}
	if o, found := errors.AsType[*protocol.Obstacle](err); found && protocol.KindOf(err) != protocol.UnknownOutcome {
		return o.Next
	}
	return hints[protocol.KindOf(err)]
}
