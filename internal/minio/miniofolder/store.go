package miniofolder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
)

const systemFolder = ".minio.sys"

// Config names a store and its secrets.
type Config struct {
	// Folders are the drives of all pools, in any order. An absent or empty folder counts as a missing drive.
	Folders []string
	// KMSKey is the value of MINIO_KMS_SECRET_KEY.
	KMSKey string
	// Releases until 2021 encrypted the identities with RootUser and RootPassword.
	RootUser, RootPassword string
}

// Layout describes the drives of a store.
type Layout struct {
	// ID is MinIO's deployment id.
	ID          string
	FS          bool
	Pools, Sets int
	// Folders are the drives that were found. Missing counts the others.
	Folders []string
	Missing int
}

// Store is a stopped MinIO. It is safe for concurrent use, and keeps no file open.
type Store struct {
	config Config
	layout Layout
	sets   []set
	key    staticKey
	opened activity
	steps  stepCache
	// rangeBytes is maxRangeBytes, except in tests.
	rangeBytes int
}

// Open finds the drives of a store. If MinIO was active a moment ago, it waits up to 20 seconds for another sign of it.
// The errors are ErrNoStore, ErrFormat, ErrDrives, ErrPool, ErrRunning, ErrKey and ErrDamaged.
func Open(ctx context.Context, c Config) (*Store, error) {
	key, err := parseStaticKey(c.KMSKey)
	if err != nil {
		return nil, err
	}
	s := &Store{config: c, key: key, steps: stepCache{reading: map[string]chan struct{}{}}, rangeBytes: maxRangeBytes}
	if err := s.findDrives(); err != nil {
		return nil, err
	}
	if err := s.awaitSilence(ctx); err != nil {
		return nil, err
	}
	if err := s.checkPools(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// Layout returns what Open has found.
func (s *Store) Layout() Layout { return s.layout }

// checkPools looks for pools that were not named, since format.json knows only its own.
func (s *Store) checkPools(ctx context.Context) error {
	if len(s.sets[0]) == 1 {
		return nil
	}
	text, err := s.readSystem(ctx, "pool.bin")
	if errors.Is(err, ErrNotFound) {
		return s.checkUnlistedPools(ctx)
	} else if err != nil {
		return err
	}
	pools, err := parsePools(text)
	if err == nil && len(pools) > s.layout.Pools {
		return fail(ErrPool, "MinIO ran with the %d pools %q, but the folders hold only %d; name the drives of all pools", len(pools), pools, s.layout.Pools)
	}
	return err
}

// checkUnlistedPools is for releases without pool.bin. Each bucket has its settings in one pool, so missing settings
// reveal a missing pool.
func (s *Store) checkUnlistedPools(ctx context.Context) error {
	buckets, err := s.Buckets(ctx)
	for _, bucket := range buckets {
		for _, name := range []string{serverConfigPath, settingsPath(bucket)} {
			_, err := s.readSystem(ctx, name)
			if errors.Is(err, ErrNotFound) {
				return fail(ErrPool, "no drive has %s/%s, so a pool seems to be missing; name the drives of all pools, or %s", systemFolder, name, importOnline)
			} else if errors.Is(err, ErrFormat) {
				return err
			}
		}
	}
	return err
}

// parsePools returns the argument of `minio server` for each pool.
func parsePools(text []byte) (pools []string, err error) {
	d, f := decodeVersioned("pool.bin", text)
	for _, pool := range asList[fields](d, f["pls"]) {
		pools = append(pools, string(as[[]byte](d, pool["cl"])))
	}
	return pools, d.err
}

// readSystem returns an object in MinIO's own folder.
func (s *Store) readSystem(ctx context.Context, name string) ([]byte, error) {
	o, err := s.Object(ctx, systemFolder, name)
	if err != nil {
		return nil, err
	}
	return s.readSystemObject(ctx, o)
}

func (s *Store) readSystemObject(ctx context.Context, o Object) (text []byte, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%q: %w", systemFolder+"/"+o.Name, err)
		}
	}()
	if o.Err != nil {
		return nil, o.Err
	}
	v := o.Versions[len(o.Versions)-1]
	if v.Size > maxDocument {
		return nil, tooLarge("it", maxDocument, "bytes")
	}
	r, err := s.Read(ctx, v)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// isPlainPath reports whether a path with slashes stays inside a drive, and is the only spelling of its file.
func isPlainPath(path string) bool {
	return filepath.IsLocal(path) && filepath.ToSlash(filepath.Clean(path)) == path && !strings.Contains(path, "\x00")
}
