package export

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The formats number the layout and all JSON documents in it. flatFormat is only read: the next run writes treeFormat.
const flatFormat, treeFormat = 1, 2

// manifest is the root of an export.
type manifest struct {
	// format is stored in manifestFile.
	format int
	// ID is random. It keys the hashes in file names, so that those of an encrypted export reveal nothing.
	ID            string             `json:"id"`
	Cluster       string             `json:"cluster"`
	PortableNames bool               `json:"portable_names,omitempty"`
	Recipients    []string           `json:"recipients,omitempty"`
	Runs          runList            `json:"runs,omitempty"`
	Catalogs      map[string]catalog `json:"catalogs,omitempty"`
	// KeepMs is the retention period. It is nil in an export of release 0.5, until a run states one.
	KeepMs *int64 `json:"keep_ms,omitempty"`
	// ContinuedAt is the first run since the cluster was last restored. Earlier log versions belong to another history.
	ContinuedAt int64 `json:"continued_at,omitempty"`
	// AcceptedRun is the last run whose losses the operator has accepted, with those of all runs before it.
	AcceptedRun int64 `json:"accepted_run,omitempty"`
}

// Run is one committed execution of the export.
type Run struct {
	Number int64 `json:"number"`
	// Time is when the run began.
	Time time.Time `json:"time"`
	// Finished, ElapsedMs and LogVersion are the wall clock, the cluster's counted time and its log version at the commit.
	Finished   time.Time        `json:"finished"`
	ElapsedMs  int64            `json:"elapsed_ms"`
	LogVersion protocol.Version `json:"log_version"`
	// EncryptionRequired means that the cluster encrypts its content at rest.
	EncryptionRequired bool `json:"encryption_required,omitempty"`
	// Chosen has the buckets to which the run was limited. It is empty for all buckets.
	Chosen []string `json:"chosen,omitempty"`
	// Problems counts the buckets and versions that the run could not copy. It is zero for a complete run.
	Problems   int64 `json:"problems,omitempty"`
	Buckets    Ref   `json:"buckets"`
	Identities *Ref  `json:"identities,omitempty"`
	// Unreached is set until the run has ended. This bucket and those that sort after it are as in the previous run.
	Unreached string `json:"unreached,omitempty"`
	// Expired means that the run stays only for its identities and for the buckets in Retains.
	Expired bool     `json:"expired,omitempty"`
	Retains []string `json:"retains,omitempty"`
	// LostIn is the run that has found that the file Buckets has no intact copy, or zero. IdentitiesLostIn is the same
	// for the file Identities.
	LostIn           int64 `json:"lost_in,omitempty"`
	IdentitiesLostIn int64 `json:"identities_lost_in,omitempty"`
}

// Ref names an immutable metadata file.
type Ref struct {
	File   string `json:"file"`
	SHA256 string `json:"sha256"`
}

// Bucket is a bucket as one run has it.
type Bucket struct {
	Name string `json:"name"`
	// Run has copied the bucket. It is an earlier run if this one has not chosen the bucket, or could not read it.
	Run int64 `json:"run"`
	// At and Time are the moment of the copy.
	At   protocol.Version `json:"at"`
	Time time.Time        `json:"time"`
	// Versions includes delete markers.
	Versions int64 `json:"versions"`
	Bytes    int64 `json:"bytes"`
	// Objects counts the current objects.
	Objects int64 `json:"objects,omitempty"`
	// Incomplete counts the versions whose content or table of parts could not be copied.
	Incomplete int64 `json:"incomplete,omitempty"`
	// Inexact means that the copy may include changes from after At, and that the run has reported them.
	Inexact bool `json:"inexact,omitempty"`
	// Settings is the JSON form of Info.
	Settings json.RawMessage `json:"settings"`
}

// Info returns the bucket with all its settings.
func (b Bucket) Info() (*pb.BucketInfo, error) {
	info := &pb.BucketInfo{}
	if err := protojson.Unmarshal(b.Settings, info); err != nil {
		return nil, protocol.Errorf(protocol.Unsupported, "cannot read the settings of bucket %s; use the release that wrote the export: %w", b.Name, err)
	}
	return info, nil
}

// runList is sorted by number.
type runList []Run

// last returns the latest run, or the zero Run.
func (runs runList) last() Run {
	if len(runs) == 0 {
		return Run{}
	}
	return runs[len(runs)-1]
}

// refs returns each file of the runs once.
func (runs runList) refs() (refs []Ref) {
	for _, run := range runs {
		if refs = append(refs, run.Buckets); run.Identities != nil {
			refs = append(refs, *run.Identities)
		}
	}
	slices.SortFunc(refs, func(a, b Ref) int { return cmp.Compare(a.File, b.File) })
	return slices.Compact(refs)
}

// need reports whether e is valid in one of the runs.
func (runs runList) need(e Entry) bool {
	i, _ := slices.BinarySearchFunc(runs, e.From, func(r Run, from int64) int { return cmp.Compare(r.Number, from) })
	return i < len(runs) && e.isValidIn(runs[i].Number)
}

// manifestFile wraps the manifest with the checksum of its JSON text.
type manifestFile struct {
	Format int             `json:"format"`
	SHA256 string          `json:"sha256"`
	Export json.RawMessage `json:"export"`
}

func checksum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

func wrapManifest(format int, body []byte) []byte {
	return fmt.Appendf(nil, `{"format":%d,"sha256":%q,"export":%s}`+"\n", format, checksum(body), body)
}

var errNewerFormat = errors.New("upgrade this program")

func parseManifest(data []byte) (m manifest, err error) {
	var file manifestFile
	switch err := json.Unmarshal(data, &file); {
	case file.Format > treeFormat:
		return m, fmt.Errorf("it has format %d, and this release reads format %d; %w", file.Format, treeFormat, errNewerFormat)
	case err != nil:
		return m, err
	case file.Format < flatFormat || !bytes.Equal(data, wrapManifest(file.Format, file.Export)):
		return m, errChecksum
	}
	if err := json.Unmarshal(file.Export, &m); err != nil {
		return m, err
	}
	m.format = file.Format
	return m, m.check()
}

func (m *manifest) check() error {
	if m.ID == "" {
		return errors.New("the export has no id")
	}
	var previous int64
	for _, run := range m.Runs {
		if run.Number <= previous {
			return fmt.Errorf("run %d must not follow run %d", run.Number, previous)
		}
		previous = run.Number
	}
	for bucket, c := range m.Catalogs {
		for _, p := range c.Pages {
			if err := p.check(); err != nil {
				return err
			}
		}
		if err := protocol.CheckBucket(bucket); err != nil {
			return err
		}
	}
	for file := range m.files() {
		if err := checkPath(file, metadataFolder); err != nil {
			return err
		}
	}
	return nil
}

// files returns the metadata files that m refers to directly.
func (m *manifest) files() map[string]bool {
	files := map[string]bool{}
	for _, ref := range m.Runs.refs() {
		files[ref.File], files[copyOf(ref.File)] = true, true
	}
	for _, c := range m.Catalogs {
		for _, p := range c.Pages {
			files[p.File], files[copyOf(p.File)] = true, true
		}
	}
	return files
}
