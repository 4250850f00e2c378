package app

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Exit codes, as in docs/reference/exit-codes.md.
const (
	ExitOK = 0
	// ExitFailed is any failure that has no code of its own.
	ExitFailed = 1
	// ExitUsage: the command line, a setting or a name is wrong; it can never work.
	ExitUsage = 2
	// ExitNotFound: no such object, block or file.
	ExitNotFound = 3
	// ExitPrecondition: --if-absent or --if-version did not hold, the layout has changed
	// since the plan, or a node may not stop, be drained or be removed now.
	ExitPrecondition = 4
	// ExitUnavailable: nothing was done; try again later.
	ExitUnavailable = 5
	// ExitUnknown: the change may or may not have happened; look before trying again.
	ExitUnknown = 6
	// ExitData: bytes are missing or do not match their hash.
	ExitData = 7
	// ExitLimit: a limit is exceeded, or there is no space.
	ExitLimit = 8
	// ExitRefused: the servers belong to another cluster, or the client's identity lacks
	// the right.
	ExitRefused = 9
	// ExitPartial: some of many items failed, and each failure was printed.
	ExitPartial = 10
	// ExitUnhealthy: `ashlar doctor` found something wrong.
	ExitUnhealthy = 11
	// ExitRemoved replaces ExitRefused under systemd if the cluster has removed the server, which no restart changes.
	ExitRemoved = 12
	// ExitAlwaysNeeded: a node may not stop, and waiting does not change that.
	ExitAlwaysNeeded = 13
	// ExitCanceled: stopped by a signal (128 + SIGINT).
	ExitCanceled = 130
)

// Partial is the error of a command that handled many items, if some of them failed.
type Partial struct {
	Failed, All int
	// Reason takes the place of the numbers if it is unknown how many items are missing.
	Reason string
}

// Error counts the failures.
func (p *Partial) Error() string {
	if p.Reason != "" {
		return p.Reason
	}
	return fmt.Sprintf("%d of %d failed", p.Failed, p.All)
}

// Unhealthy is the error of a command that found something wrong with the cluster.
type Unhealthy struct {
	Critical, Warnings int
}

// Error returns how many problems there are.
func (u *Unhealthy) Error() string {
	return fmt.Sprintf("something is wrong: %d critical, %s", u.Critical, text.Count(u.Warnings, "warning"))
}

// ErrAlwaysNeeded is part of the refusal of a stop that a script must not repeat.
var ErrAlwaysNeeded = errors.New("waiting does not change that")

// exits maps each kind of error to its exit code; other kinds are ExitFailed.
var exits = map[protocol.Kind]int{
	protocol.InvalidArgument:    ExitUsage,
	protocol.MethodNotAllowed:   ExitUsage,
	protocol.RangeInvalid:       ExitUsage,
	protocol.Unsupported:        ExitUsage,
	protocol.MalformedPolicy:    ExitUsage,
	protocol.ACLsDisabled:       ExitPrecondition,
	protocol.NotFound:           ExitNotFound,
	protocol.NoSuchBucket:       ExitNotFound,
	protocol.BucketExists:       ExitPrecondition,
	protocol.BucketNotEmpty:     ExitPrecondition,
	protocol.NotAdopted:         ExitPrecondition,
	protocol.ReadOnly:           ExitPrecondition,
	protocol.Incomplete:         ExitPrecondition,
	protocol.Locked:             ExitPrecondition,
	protocol.NoObjectLock:       ExitPrecondition,
	protocol.NoFeed:             ExitPrecondition,
	protocol.CursorExpired:      ExitPrecondition,
	protocol.BeyondHorizon:      ExitNotFound,
	protocol.NeedsVersioning:    ExitPrecondition,
	protocol.Conflict:           ExitPrecondition,
	protocol.VersionExists:      ExitPrecondition,
	protocol.PreconditionFailed: ExitPrecondition,
	protocol.Changed:            ExitPrecondition,
	protocol.NotLeader:          ExitUnavailable,
	protocol.Unavailable:        ExitUnavailable,
	protocol.Busy:               ExitUnavailable,
	protocol.NotRegistered:      ExitUnavailable,
	protocol.LayoutUnready:      ExitUnavailable,
	protocol.ClaimsRefused:      ExitUnavailable,
	protocol.UnknownOutcome:     ExitUnknown,
	protocol.SessionExpired:     ExitUnknown,
	protocol.StaleRequest:       ExitUnknown,
	protocol.HashMismatch:       ExitData,
	protocol.ShortBody:          ExitData,
	protocol.Quarantined:        ExitData,
	protocol.Corrupt:            ExitData,
	protocol.DataLost:           ExitData,
	protocol.TooLarge:           ExitLimit,
	protocol.SizeExceeded:       ExitLimit,
	protocol.Full:               ExitLimit,
	protocol.QuotaExceeded:      ExitLimit,
	protocol.LimitExceeded:      ExitLimit,
	protocol.WrongCluster:       ExitRefused,
	protocol.Removed:            ExitRefused,
	protocol.OrderRefused:       ExitRefused,
	protocol.Unauthorized:       ExitRefused,
	protocol.TicketRefused:      ExitRefused,
	protocol.Canceled:           ExitCanceled,
}

// ExitCode returns the exit code for err.
func ExitCode(err error) int {
	var partial *Partial
	var unhealthy *Unhealthy
	var kinded *protocol.Error
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &partial):
		return ExitPartial
	case errors.As(err, &unhealthy):
		return ExitUnhealthy
	case errors.Is(err, ErrAlwaysNeeded):
		return ExitAlwaysNeeded
	case errors.As(err, &kinded):
		if code, ok := exits[kinded.Kind]; ok {
			return code
		}
	case errors.Is(err, context.Canceled):
		return ExitCanceled
	case errors.Is(err, os.ErrNotExist):
		return ExitNotFound
	}
	return ExitFailed
}

// PrintError prints err to standard error: as text, or as one JSON object with -o json.
func (a *App) PrintError(err error) {
	kind := protocol.KindOf(err).String()
	switch ExitCode(err) {
	case ExitPartial:
		kind = "partial"
	case ExitUnhealthy:
		kind = "unhealthy"
	// Local errors, such as a missing file or a canceled context, have no kind.
	case ExitNotFound:
		kind = protocol.NotFound.String()
	case ExitCanceled:
		kind = protocol.Canceled.String()
	}
	hint := a.hintFor(err)
	// The command line may have been refused before ApplySettings has read -o.
	if !a.Screen.JSON && a.output != "json" {
		a.Screen.Notef("ashlar: %s", err)
		if hint != "" {
			a.Screen.Notef("        %s", hint)
		}
		return
	}
	a.Screen.PrintProblem(map[string]any{"error": problem{
		Kind: kind, Detail: err.Error(), Hint: hint, ExitCode: ExitCode(err),
	}})
}

type problem struct {
	Kind     string `json:"kind"`
	Detail   string `json:"detail"`
	Hint     string `json:"hint,omitempty"`
	ExitCode int    `json:"exit_code"`
}

func isReadable(path string) bool {
	if path == "" {
		return false
	}
	_, err := os.Stat(path)
	return err == nil
}
