package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxKey is S3's limit for the name of an object. maxPrefix leaves most of it to the files.
	maxKey, maxPrefix = 1024, 256
	// cleanupTimeout bounds the requests that release a lock or abort an upload after the run has ended.
	cleanupTimeout = 20 * time.Second
)

// S3Config says how to reach a target in an S3 store.
type S3Config struct {
	// URL has a host, a bucket and optionally a prefix.
	URL string
	// Access has the credentials. Its Endpoint is ignored.
	Access remote.Config
	// StateFolder is a local folder that outlasts the process. With it, the lock of a killed run ends at once.
	StateFolder string
	// BreakLock is the operator's statement that no other machine is exporting to this target.
	BreakLock bool
	// Parallel is how many puts the caller runs at once. While fewer are running, they send more parts at once.
	Parallel int
}

type store struct {
	cfg    S3Config
	client *remote.Store
	writer remote.Writer
	// prefix is empty, or ends with a slash.
	name, bucket, prefix string
	// buffered counts the bytes of the parts that all puts hold.
	buffered     atomic.Int64
	copyPartSize int64
	lock         *lock
}

// IsURL reports whether an argument names something other than a folder.
func IsURL(arg string) bool { return strings.Contains(arg, "://") }

// OpenS3 checks cfg, and sends nothing. The bucket must exist.
func OpenS3(cfg S3Config) (Target, error) {
	u, err := url.Parse(cfg.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "" {
		// The URL is not quoted, because it may contain credentials.
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"an export in an S3 store must be named by a URL without credentials, such as https://s3.example.com/BUCKET/PREFIX")
	}
	place := strings.Trim(u.Path, "/")
	if !fs.ValidPath(place) || place == "." || len(place) > maxPrefix {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"the path %s of the URL must be /BUCKET or /BUCKET/PREFIX, and at most %d bytes long", protocol.Quote(u.Path), maxPrefix)
	}
	cfg.Access.Endpoint = u.Scheme + "://" + u.Host
	cfg.Access.Region, cfg.Access.Role = cmp.Or(cfg.Access.Region, "us-east-1"), cmp.Or(cfg.Access.Role, "target")
	l := &lock{now: time.Now}
	if l.plain, err = newS3(cfg, place); err != nil {
		return nil, err
	}
	cfg.Access.SigningDate = l.findSigningDate
	s, err := newS3(cfg, place)
	if err != nil {
		return nil, err
	}
	s.lock = l
	return s, nil
}

func newS3(cfg S3Config, place string) (s *store, err error) {
	s = &store{cfg: cfg, name: cfg.Access.Endpoint + "/" + place, copyPartSize: copyPartSize}
	if s.client, err = remote.New(cfg.Access); err != nil {
		return nil, err
	}
	s.bucket, s.prefix, _ = strings.Cut(place+"/", "/")
	s.writer = remote.Writer{Store: s.client, Bucket: s.bucket}
	return s, nil
}

func (s *store) Name() string { return s.name }

func (s *store) Limits() Limits {
	return Limits{MaxName: maxKey - len(s.prefix), MaxSegment: maxSegment}
}

func (s *store) Close() error {
	defer s.client.Close()
	defer s.lock.plain.client.Close()
	return s.lock.release()
}

func (s *store) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkNames(ctx, name); err != nil {
		return nil, err
	}
	content, err := s.client.OpenCurrent(ctx, s.bucket, s.prefix+name)
	if err != nil {
		return nil, s.explain(name, err)
	}
	return download{content}, nil
}

type download struct{ *remote.Content }

func (d download) Close() error {
	d.Content.Close()
	return nil
}

// readWorkFile returns the text of a small object in WorkFolder.
func (s *store) readWorkFile(ctx context.Context, name string) (string, error) {
	content, err := s.client.OpenCurrent(ctx, s.bucket, s.prefix+name)
	if err != nil {
		return "", s.explain(name, err)
	}
	defer content.Close()
	text, err := io.ReadAll(io.LimitReader(content, maxKey))
	return string(text), s.explain(name, err)
}

func (s *store) Stat(ctx context.Context, name string) (File, error) {
	if err := checkNames(ctx, name); err != nil {
		return File{}, err
	}
	v, found, err := s.client.Current(ctx, s.bucket, s.prefix+name)
	if err != nil || !found {
		return File{}, s.explain(name, cmp.Or(err, remote.ErrGone))
	}
	return File{Name: name, Size: v.Size, Modified: cmp.Or(parseMtime(v.Mtime), v.Modified)}, nil
}

// formatMtime writes a date as rclone does: Unix seconds with a fraction.
func formatMtime(t time.Time) string {
	if t.Unix() < 0 {
		return ""
	}
	return fmt.Sprintf("%d.%09d", t.Unix(), t.Nanosecond())
}

func parseMtime(text string) time.Time {
	whole, fraction, _ := strings.Cut(text, ".")
	seconds, badSeconds := strconv.ParseInt(whole, 10, 64)
	nanoseconds, badFraction := strconv.ParseInt((fraction + "000000000")[:9], 10, 64)
	if badSeconds != nil || badFraction != nil {
		return time.Time{}
	}
	return time.Unix(seconds, nanoseconds)
}

func (s *store) Move(ctx context.Context, from, to string) error {
	file, err := s.Stat(ctx, from)
	if err = cmp.Or(err, checkNames(ctx, to)); err != nil || from == to {
		return err
	}
	if err := s.copy(ctx, file, to); err != nil {
		return s.explain(to, err)
	}
	return s.remove(ctx, from)
}

func (s *store) Remove(ctx context.Context, name string) error {
	if err := checkNames(ctx, name); err != nil {
		return err
	}
	return s.remove(ctx, name)
}

func (s *store) remove(ctx context.Context, name string) error {
	return s.explain(name, s.writer.Delete(ctx, s.prefix+name))
}

func (s *store) List(ctx context.Context, folder string) iter.Seq2[File, error] {
	prefix := s.prefix
	if folder != "" {
		prefix += strings.TrimSuffix(folder, "/") + "/"
	}
	return func(yield func(File, error) bool) {
		for versions, err := range s.client.Names(ctx, remote.Listing{Bucket: s.bucket, Prefix: prefix}) {
			if err != nil {
				yield(File{}, s.explain(folder, err))
				return
			}
			v := versions[0]
			name := strings.TrimPrefix(v.Name, s.prefix)
			isHidden := strings.HasSuffix(v.Name, "/") || folder == "" && isWorkFile(name)
			if !isHidden && !yield(File{Name: name, Size: v.Size, Modified: v.Modified}, nil) {
				return
			}
		}
	}
}

// explain adds the cause and the next step to an error of the store.
func (s *store) explain(name string, err error) error {
	switch r, refused := errors.AsType[*remote.Refusal](err); {
	case errors.Is(err, remote.ErrGone):
		return missingError(s, name)
	case !refused:
		return err
	case r.Code == "NoSuchBucket":
		return protocol.Errorf(protocol.InvalidArgument, "%s has no bucket %s; check the URL, or create the bucket for a first export",
			s.cfg.Access.Endpoint, protocol.Quote(s.bucket))
	case r.Status == http.StatusInsufficientStorage, strings.Contains(r.Code, "QuotaExceeded"):
		return fullError(s, err)
	case r.Code == "EntityTooLarge":
		return failf(ErrFileTooLarge, "%s is too large for %s: %v", protocol.Quote(name), s.name, err)
	case r.Code == "KeyTooLongError", strings.Contains(r.Code, "InvalidObjectName"), strings.HasPrefix(r.Code, "ExistingObjectIs"),
		r.Code == "XMinioObjectExistsAsDirectory", r.Code == "XMinioParentIsObject":
		return failf(ErrBadName, "%s refuses the name %s: %v", s.name, protocol.Quote(name), err)
	case r.Code == remote.CodeOfWrongDate:
		return protocol.Errorf(protocol.Unauthorized, "%s: %v; if this machine was not suspended, correct its clock. Then run the command again", s.name, err)
	case r.Status == http.StatusForbidden:
		return protocol.Errorf(protocol.Unauthorized,
			"%s in %s: %v; check the key, which must be allowed to list and get there, and for an export also to put and delete",
			protocol.Quote(name), s.name, err)
	}
	return fmt.Errorf("%s in %s: %w", protocol.Quote(name), s.name, err)
}
