package export

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// Entry is one line of a catalog: an object version or a delete marker, as it was during a range of runs. A change of
// its tags, its lock or Latest begins another entry with the same content.
type Entry struct {
	Bucket string `json:"bucket"`
	Name   string `json:"name"`
	// From is the first run that has the entry. Until is the first that no longer has it, or zero.
	From  int64 `json:"from"`
	Until int64 `json:"until,omitempty"`
	// VersionID is protocol.NullVersionID for the null version.
	VersionID string `json:"version_id"`
	// LogVersion is the log version of the write. It orders the versions of a name.
	LogVersion   protocol.Version  `json:"log_version"`
	Latest       bool              `json:"latest,omitempty"`
	DeleteMarker bool              `json:"delete_marker,omitempty"`
	Modified     time.Time         `json:"modified"`
	Size         int64             `json:"size"`
	ETag         string            `json:"etag,omitempty"`
	Digest       protocol.Hash     `json:"blake3,omitzero"`
	ContentType  string            `json:"content_type,omitempty"`
	Metadata     map[string]string `json:"metadata,omitempty"`
	Tags         client.Tags       `json:"tags,omitempty"`
	ACL          client.ACL        `json:"acl,omitzero"`
	Owner        string            `json:"owner,omitempty"`
	Lock         client.Lock       `json:"lock,omitzero"`
	// PartTable is the table of multipart parts, if it is too long for Metadata.
	PartTable []byte `json:"part_table,omitempty"`
	// File identifies the content, and is its path whenever it is not at Path. A delete marker has none.
	File string `json:"file,omitempty"`
	Stored
}

// Stored says how the target holds the content of a version. All entries with the same File agree in it.
type Stored struct {
	// Path is the plain file of a current object. Another version has one only while the target cannot read that file.
	Path   string `json:"path,omitempty"`
	SHA256 string `json:"sha256,omitempty"`
	// Unreadable says why no run could copy the content.
	Unreadable string `json:"unreadable,omitempty"`
	// Lost means that a run has found and reported that the file is missing, damaged or unreadable.
	Lost bool `json:"lost,omitempty"`
}

func (s Stored) lacksContent() bool { return s.Unreadable != "" || s.Lost }

// mayBeAtFile is false if the last run has found the content at Path.
func (s Stored) mayBeAtFile() bool { return s.Path == "" || s.Lost }

// Object returns the version as Stat described it in the source cluster.
func (e Entry) Object() client.Object {
	return client.Object{
		Bucket: e.Bucket, Name: e.Name, Version: e.LogVersion, VersionID: e.VersionID, Size: e.Size, ContentType: e.ContentType,
		UserMetadata: e.Metadata, Digest: e.Digest, Modified: e.Modified, Tags: e.Tags, ACL: e.ACL, Owner: e.Owner, Lock: e.Lock,
	}
}

// Location returns the path at which the last finished run has left the content.
func (e Entry) Location() string { return cmp.Or(e.Path, e.File) }

func (e Entry) isValidIn(run int64) bool { return e.From <= run && (e.Until == 0 || run < e.Until) }

// key is equal for the entries of one version, and sorts in the order of the catalog.
func (e Entry) key() string {
	return e.Name + "\x00" + string(e.LogVersion.AppendBinary(nil)) + e.File + "\x00"
}

// contentKey is equal for the entries that share a file. A version gets another log version when it is imported.
func (e Entry) contentKey() string { return e.Name + "\x00" + e.File }

// isCurrent reports whether e is a current object of the latest run.
func (e Entry) isCurrent() bool { return e.Until == 0 && e.Latest && !e.DeleteMarker }

// describe names the version in a message.
func (e Entry) describe() string {
	if e.VersionID == protocol.NullVersionID {
		return protocol.Quote(e.Bucket + "/" + e.Name)
	}
	return fmt.Sprintf("version %s of %s", e.VersionID, protocol.Quote(e.Bucket+"/"+e.Name))
}

func (e Entry) check(bucket string) error {
	switch err := cmp.Or(protocol.CheckName(e.Name), protocol.CheckVersionID(e.VersionID)); {
	case err != nil:
		return err
	case e.Bucket != bucket:
		return fmt.Errorf("the bucket must be %s, not %s", bucket, protocol.Quote(e.Bucket))
	case e.From < 1 || e.Until != 0 && e.Until <= e.From:
		return fmt.Errorf("the range of runs from %d until %d is invalid", e.From, e.Until)
	case e.Size < 0:
		return fmt.Errorf("the size %d must not be negative", e.Size)
	case e.DeleteMarker && e.Location() != "":
		return fmt.Errorf("a delete marker must not have the file %s", protocol.Quote(e.Location()))
	case e.DeleteMarker:
		return nil
	case e.Unreadable == "" && len(e.SHA256) != 2*sha256.Size:
		return fmt.Errorf("the checksum %s must have %d digits", protocol.Quote(e.SHA256), 2*sha256.Size)
	case e.Path != "":
		return cmp.Or(checkPath(e.File, versionsFolder), checkPlainPath(e.Path, bucket))
	}
	return checkPath(e.File, versionsFolder)
}
