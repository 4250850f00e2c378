package cmdutil

import (
	"math"
	"os"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/bandwidth"
	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// BucketArgument returns the bucket that a command's first argument names.
func BucketArgument(args []string) string {
	return strings.TrimSuffix(strings.TrimPrefix(args[0], location.Scheme), "/")
}

// ParseSize reads a size; empty is 0.
func ParseSize(input string) (int64, error) {
	if input == "" {
		return 0, nil
	}
	n, err := text.ParseSize(input)
	if err == nil && n > math.MaxInt64 {
		err = protocol.Errorf(protocol.InvalidArgument, "the size %s is too large; give one below 8EiB", input)
	}
	return int64(n), err
}

// ReadImportedKey returns the key that the command line names. Its errors show no argument that may be a secret.
func ReadImportedKey(a *app.App, args []string, fromEnv bool) (key keyfile.Key, err error) {
	switch {
	case fromEnv && len(args) == 0:
		key.ID, _ = a.Env("AWS_ACCESS_KEY_ID")
		key.Secret, _ = a.Env("AWS_SECRET_ACCESS_KEY")
		if key.ID == "" || key.Secret == "" {
			err = protocol.Errorf(protocol.InvalidArgument, "--from-env needs both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; set and export them")
		}
		return key, err
	case fromEnv || len(args) != 1:
	case args[0] == "-":
		return keyfile.ReadFrom("standard input", a.In)
	default:
		if _, err := os.Stat(args[0]); err == nil || !strings.Contains(args[0], ":") {
			return keyfile.Read(args[0])
		}
	}
	return key, protocol.Errorf(protocol.InvalidArgument,
		"name one file that has the key, - for standard input, or --from-env; the id and the secret cannot be arguments, because other users can see a command line")
}

// ParseBandwidth returns bytes per second, or 0 for no limit. K, M and G are powers of 1024, as for rclone.
// A number without a unit is refused, because rclone takes it for KiB and the AWS CLI for bytes.
func ParseBandwidth(a *app.App, text string) (int64, error) {
	size := strings.TrimSuffix(text, "/s")
	switch {
	case text == "" || strings.EqualFold(text, "off") || text == "0":
		return 0, nil
	case strings.TrimRight(size, "kKmMgG") != size:
		size += "iB"
	}
	n, ok := bandwidth.Parse(size)
	if !ok || strings.TrimRight(size, "0123456789. ") != size {
		return 0, protocol.Errorf(protocol.InvalidArgument, "--bwlimit must be a size with a unit, as in 10MiB or 100Mbit, or off; not %s", protocol.Quote(text))
	}
	return n, bandwidth.CheckUnit(text)
}
