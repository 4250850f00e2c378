package export

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"strings"

	"github.com/ashlar/ashlar/internal/text/filename"
	"github.com/ashlar/ashlar/protocol"
)

// No bucket name begins with a dot.
const (
	metadataFolder  = ".ashlar"
	manifestPath    = metadataFolder + "/manifest.json"
	runsFolder      = metadataFolder + "/runs"
	catalogFolder   = metadataFolder + "/catalog"
	indexFolder     = metadataFolder + "/index"
	versionsFolder  = metadataFolder + "/versions"
	journalFolder   = metadataFolder + "/journal"
	displacedFolder = metadataFolder + "/displaced"
	probeFolder     = metadataFolder + "/probe"

	ageSuffix = ".age"
	// idBytes is the length of the hashes in file names.
	idBytes = 16
)

// hashName returns a file name that reveals nothing about text without the manifest.
func (r *Reader) hashName(text string) string {
	mac := hmac.New(sha256.New, []byte(r.manifest.ID))
	_, _ = mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil)[:idBytes])
}

func (r *Reader) withSuffix(file string) string {
	if r.encrypted {
		return file + ageSuffix
	}
	return file
}

// folderOf returns the name of a bucket's folders: that of its plain files, and those below .ashlar.
func (r *Reader) folderOf(bucket string) string {
	switch {
	case r.encrypted:
		return r.hashName("bucket " + bucket)
	case r.manifest.PortableNames && filename.IsDevice(bucket):
		return "_" + bucket
	}
	return bucket
}

// fileOf returns Entry.File. The log version alone would be ambiguous if the cluster's disks were rolled back.
func (r *Reader) fileOf(e Entry) string {
	id := r.hashName(fmt.Sprintf("%s/%s\x00%s %d %d %x", e.Bucket, e.Name, e.LogVersion, e.Modified.UnixMilli(), e.Size, e.Digest[:]))
	return r.withSuffix(versionsFolder + "/" + r.folderOf(e.Bucket) + "/" + id[:2] + "/" + id)
}

// refTo names a metadata file by its content, so that no run overwrites a file of another.
func (r *Reader) refTo(folder string, data []byte) Ref {
	sum := checksum(data)
	return Ref{File: r.withSuffix(folder + "/" + r.hashName(sum) + ".jsonl"), SHA256: sum}
}

// hasHashName reports whether an export may have written this file below .ashlar.
func hasHashName(file string) bool {
	name := strings.TrimSuffix(strings.TrimSuffix(file[strings.LastIndexByte(file, '/')+1:], ageSuffix), ".jsonl")
	id, err := hex.DecodeString(name)
	return err == nil && len(id) == idBytes
}

func checkPath(file, folder string) error {
	if !fs.ValidPath(file) || strings.ContainsAny(file, "\\\x00") || !strings.HasPrefix(file, folder+"/") {
		return fmt.Errorf("the path %s must be inside the folder %s", protocol.Quote(file), folder)
	}
	return nil
}

func checkPlainPath(file, bucket string) error {
	return checkPath(strings.TrimPrefix(file, "_"), bucket)
}
