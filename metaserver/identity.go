package metaserver

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// identityFile is the name of the identity file in the data folder. It contains one
// identity as a JSON object.
const identityFile = "ashlar-meta.json"

// identityFormat is the highest format of the identity file. A folder's format is also the feature level
// that its server announces (level.go). A build reads the formats up
// to its own and refuses higher ones. So when a server has announced a level, no older
// build can open its folder: it would apply the log wrongly.
const identityFormat = state.FeatureLevel

// maxIdentity bounds the size of the identity file, in bytes.
const maxIdentity = 64 << 10

// identity says which cluster and which server a data folder belongs to.
type identity struct {
	Format uint32 `json:"format"`
	// Cluster and Server are 128 random bits each. A server id belongs to one folder for
	// ever; a server on a wiped folder draws a new one.
	Cluster protocol.ID `json:"cluster"`
	Server  protocol.ID `json:"server"`
	// Bootstrap is set if the folder was created with Config.Bootstrap. Join is Config.Join at the folder's creation:
	// the admin addresses of other metaservers.
	Bootstrap bool     `json:"bootstrap"`
	Join      []string `json:"join,omitempty"`
	// Restored is set if the metadata came from a backup, or from a surviving metaserver (Config.RecoverFromSurvivor).
	Restored bool `json:"restored,omitempty"`
	// Generation is the recovery generation that a forced quorum (Config.RecoverFromSurvivor) is about to start; zero
	// if no such recovery is in progress.
	Generation uint32 `json:"generation,omitempty"`
	// Lossless is set if the recovery from a surviving metaserver leaves garbage collection running.
	Lossless bool `json:"lossless,omitempty"`
	// Recovered: the last start had Config.RecoverFromSurvivor and completed the recovery.
	// If the next start still has that setting, for example because the flag was left in a
	// script, it does not recover again.
	Recovered bool `json:"recovered,omitempty"`
	// Formed is set once this server has bootstrapped or joined its cluster. From then on, an empty Raft log means that
	// data was lost.
	Formed bool `json:"formed"`
	// KeyID names the key of an encrypted folder. Releases without encryption refuse the field.
	KeyID string `json:"encrypted_with_key,omitempty"`
}

// errNoIdentity says that a folder has not been used yet.
var errNoIdentity = errors.New("no identity")

// loadIdentity reads the folder's identity file. It returns errNoIdentity if the folder is
// empty or missing. It refuses a folder that has files but no valid identity file, because
// that is not a new folder.
func loadIdentity(dir string) (identity, error) {
	path := filepath.Join(dir, identityFile)
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return identity{}, checkUnused(dir)
	}
	if err != nil {
		return identity{}, protocol.Errorf(protocol.Disk, "identity: %w", err)
	}
	if !info.Mode().IsRegular() || info.Size() > maxIdentity {
		return identity{}, protocol.Errorf(protocol.Corrupt, "%s is not an identity file", path)
	}
	body, err := os.ReadFile(path)
	if err != nil {
		return identity{}, protocol.Errorf(protocol.Disk, "identity: %w", err)
	}
	return parseIdentity(body)
}

// IsEmpty reports whether dir can be the data folder of a new server: it belongs to no cluster yet.
func IsEmpty(dir string) bool {
	_, err := loadIdentity(dir)
	return errors.Is(err, errNoIdentity)
}

// IsFormed reports whether the server of this folder has finished bootstrapping, joining or restoring its cluster.
func IsFormed(dir string) bool {
	id, err := loadIdentity(dir)
	return err == nil && id.Formed
}

// parseIdentity parses exactly one identity of a known format.
func parseIdentity(body []byte) (id identity, err error) {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	// Unknown fields of a later format are not corruption, so the error must not advise emptying the folder.
	if err := d.Decode(&id); (err != nil || d.More()) && id.Format <= identityFormat {
		return identity{}, protocol.Errorf(protocol.Corrupt, "%s cannot be read (%v); restore it, or start on an empty folder as a new server",
			identityFile, err)
	}
	if id.Format < 1 || id.Format > identityFormat {
		return identity{}, protocol.Errorf(protocol.Unsupported,
			"%s has format %d; this build knows 1 to %d: start the release that used the folder last, or a newer one", identityFile, id.Format, identityFormat)
	}
	if id.Cluster.IsZero() || id.Server.IsZero() {
		return identity{}, protocol.Errorf(protocol.Corrupt, "%s lacks an id", identityFile)
	}
	return id, nil
}

// checkUnused returns errNoIdentity if dir is missing or empty. It ignores the names of package systemfile, leftovers of
// an interrupted save, the cluster's CA, the file that protects access key secrets, and the marker file of refuseWiped.
func checkUnused(dir string) error {
	entries, err := systemfile.ReadDirWithout(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	for _, e := range entries {
		switch e.Name() {
		case identityFile + durablefile.TempSuffix:
		case credentials.AuthorityFile: // an operator has saved it from a lost metaserver
		case credentials.SecretsFile, credentials.AuthorityCopy:
		case inspectedFolder: // a restore was cut off while it looked into its backup
		case atrest.KeyFile, atrest.KeyFileCopy, atrest.KeyFile + durablefile.TempSuffix, atrest.KeyFileCopy + durablefile.TempSuffix:
		case calledFile, calledFile + durablefile.TempSuffix:
		default:
			return protocol.Errorf(protocol.Corrupt, "%s holds %s but no %s: it is neither empty nor a metaserver's folder; use another one",
				dir, protocol.Quote(e.Name()), identityFile)
		}
	}
	return errNoIdentity
}

// save writes the identity file durably.
func (id identity) save(dir string) error {
	if err := durablefile.MakeDir(dir); err != nil {
		return protocol.Errorf(protocol.Disk, "data folder: %w", err)
	}
	body, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return protocol.Errorf(protocol.Internal, "identity: %w", err)
	}
	if err := durablefile.Replace(filepath.Join(dir, identityFile), append(body, '\n')); err != nil {
		return protocol.Errorf(protocol.Disk, "identity: %w", err)
	}
	return nil
}

// raiseFormat raises the format of the identity file durably. It never lowers it.
func (id identity) raiseFormat(dir string, format uint32) (identity, error) {
	if id.Format >= format {
		return id, nil
	}
	// If the disk was unmounted, save would create a folder in its place, and the real one would stay unmarked.
	if _, err := os.Stat(filepath.Join(dir, identityFile)); err != nil {
		return id, protocol.Errorf(protocol.Disk, "identity: %w", err)
	}
	raised := id
	raised.Format = format
	if err := raised.save(dir); err != nil {
		return id, err
	}
	return raised, nil
}
