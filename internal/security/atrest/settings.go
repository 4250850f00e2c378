package atrest

import (
	"cmp"
	"context"
	"crypto/ecdh"
	"log/slog"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// Keys are the keys that may open a folder. Each may be nil. The zero value opens only unencrypted folders.
type Keys struct {
	// Root opens folders, and encrypts new ones.
	Root *RootKey
	// OldRoot opens folders that [Folder.Update] has not wrapped for Root yet.
	OldRoot *RootKey
	// Recovery is the cluster's private recovery key. Only command-line tools have it, not servers.
	Recovery *ecdh.PrivateKey
}

// The values of the attribute "code" in the lines of LogRotation. The log tells them even after the server has crashed.
const RotationComplete, RotationIncomplete = "root-key-rotated", "root-key-not-rotated"

// LogRotation tells the operator whether OldRoot is still needed, if there is one. Call it when [Folder.Update] has
// succeeded for each folder that could be opened. left names the others.
func (k Keys) LogRotation(log *slog.Logger, left []string) {
	switch {
	case k.OldRoot == nil:
	case k.OldRoot.Name() == k.Root.Name():
		log.Warn("keep the old root key: the new one is the same, so nothing was rotated", "code", RotationIncomplete, "root_key", k.Root.Name())
	case len(left) > 0:
		log.Warn("keep the old root key: some folders may still need it; bring them back or give them up, and start with both keys again",
			"code", RotationIncomplete, "old_root_key", k.OldRoot.Name(), "folders", strings.Join(left, "; "))
	default:
		log.Info("the rotation is complete: this server does not need the old root key any more; remove --old-root-key-file",
			"code", RotationComplete, "root_key", k.Root.Name(), "old_root_key", k.OldRoot.Name())
	}
}

// Settings say where the root key comes from. The zero value means that there is none.
type Settings struct {
	// File, Command and OldFile are --root-key-file, --root-key-command and --old-root-key-file.
	File, Command, OldFile string
	// Tries bounds the runs of Command. 0 means that it is retried until the context ends, as servers do.
	Tries int
	// source is the on-disk file from which systemd appears to have loaded File as a credential, or "". sourceErr says
	// why that file could not be examined.
	source    string
	sourceErr error
}

// Load reads the root keys. The error is InvalidArgument, Unavailable after the last try, or Canceled. log may be nil.
func (s Settings) Load(ctx context.Context, log *slog.Logger) (keys Keys, err error) {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	switch {
	case s.File != "" && s.Command != "":
		return Keys{}, protocol.Errorf(protocol.InvalidArgument, "use --root-key-file or --root-key-command, not both")
	case s.OldFile != "" && s.File == "" && s.Command == "":
		return Keys{}, protocol.Errorf(protocol.InvalidArgument, "--old-root-key-file needs the new root key too: add --root-key-file or --root-key-command")
	case s.OldFile != "":
		if keys.OldRoot, err = ReadRootKey(s.OldFile); err != nil {
			return Keys{}, err
		}
	}
	switch {
	case s.File != "":
		if keys.Root, err = ReadRootKey(s.File); err == nil {
			keys.Root.file, keys.Root.isFileAssumed = cmp.Or(s.source, s.File), s.source != ""
		}
		if s.sourceErr != nil {
			log.Warn("cannot check whether the root key is on a data disk; give its folder mode 711, and the secret files in it mode 600", "error", s.sourceErr)
		}
	case s.Command != "":
		keys.Root, err = fetchRootKey(ctx, s.Command, s.Tries, log)
	}
	if err != nil {
		return Keys{}, err
	}
	return keys, nil
}

// RefusePlain returns the error of a server that has a root key and only unencrypted folders, such as the one at path.
// It would store new data in plain text. addFolder is the step that gives the cluster an encrypted folder.
func RefusePlain(path, addFolder string) error {
	return protocol.Errorf(protocol.InvalidArgument,
		"a root key was given, but %s was created without one, so new data would not be encrypted; to convert the store, %s, and run `ashlar cluster encrypt`; until then, start this server without the key",
		protocol.Quote(path), addFolder)
}
