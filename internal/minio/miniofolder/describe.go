package miniofolder

import (
	"cmp"
	"crypto/md5"
	"encoding/hex"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// knownKeys is the internal metadata that is handled here, or that does not affect the content. Any other key might.
var knownKeys = []string{
	"actual-size", "actual-object-size", "compression", "crc", "inline-data", "encrypted-multipart",
	keyIV, keyAlgorithm, keyCustomer, keyS3, keyKMS, keyName, keyData, keyContext,
	"objectlock-retention-timestamp", "objectlock-legalhold-timestamp", "tagging-timestamp",
	"replica-status", "replica-timestamp", "replication-status", "replication-timestamp",
	"transition-status", "transition-tier", "transitioned-object", "transitioned-versionid", "tier-free-versionid", "tier-free-marker",
	"erasure-upgraded", "healing", "data-mov", "archive-type", "archive-info",
}

var errCustomerKey = fail(ErrSSEC, "it is encrypted with a client's own key (SSE-C); start MinIO, and copy it with a client that has the key")

func (s *Store) describe(bucket, name string, st *stored) Version {
	v := Version{Bucket: bucket, Name: name, ID: st.id, Modified: time.Unix(0, st.modified).UTC(), Marker: st.marker, stored: st}
	if v.Marker {
		return v
	}
	v.Header = http.Header{}
	for key, value := range st.user {
		switch {
		case key == "etag":
			v.ETag = value
		case key == "x-amz-tagging":
			v.Tags = value
		case value != "" || strings.HasPrefix(key, "x-amz-meta-"):
			v.Header.Set(key, value)
		}
	}
	sizeErr := v.setSizes()
	v.Err = cmp.Or(st.checkSupported(), sizeErr)
	switch {
	case v.Err != nil:
	case st.has(keyCustomer):
		v.Err = cmp.Or(v.unsealETag(), errCustomerKey)
	case st.has(keyIV):
		v.Err = s.key.unlock(&v)
	}
	if v.Err == nil {
		v.setDigest()
		v.Err = v.setChecksums()
	}
	return v
}

func (r *record) checkSupported() error {
	switch method := r.system["compression"]; {
	case r.system["transition-status"] == "complete":
		return fail(ErrTiered, "its content is in the remote tier %q, not on the drives; %s", r.system["transition-tier"], importOnline)
	case r.has(keyIV) && r.system[keyAlgorithm] != sealAlgorithm:
		return unknownFormat("the encryption %.80q", r.system[keyAlgorithm])
	case method != "" && method != "klauspost/compress/s2" && method != "golang/snappy/LZ77":
		return unknownFormat("the compression %.80q", method)
	}
	for _, key := range slices.Sorted(maps.Keys(r.system)) {
		harmless := strings.HasPrefix(key, "replication-reset") || key == "purgestatus" && r.system[key] == ""
		if !harmless && !slices.Contains(knownKeys, key) {
			return unknownFormat("objects with the internal metadata %.80q", key)
		}
	}
	return nil
}

func (v *Version) setSizes() error {
	st := v.stored
	// MinIO of 2023 drops its internal metadata when an object is copied onto itself. The sizes still show the compression.
	lostMark := !st.has(keyIV) && !st.isFS && slices.ContainsFunc(st.parts, func(p storedPart) bool { return p.ActualSize > 0 && p.ActualSize != p.Size })
	st.compressed = st.has("compression") || lostMark
	st.multipart = strings.HasSuffix(v.ETag, "-"+strconv.Itoa(len(st.parts)))
	total, totalErr := strconv.ParseInt(st.system["actual-size"], 10, 64)
	for i := range st.parts {
		p := &st.parts[i]
		switch {
		case st.compressed && len(st.parts) == 1 && totalErr == nil && total >= 0:
			p.ActualSize = total
		case st.compressed:
		case st.has(keyIV):
			p.ActualSize = decryptedSize(p.Size)
		default:
			p.ActualSize = p.Size
		}
		if p.ActualSize < 0 || p.ActualSize > maxPartSize {
			return errMalformed
		}
		v.Size += p.ActualSize
		if st.multipart {
			v.Parts = append(v.Parts, Part{Number: int(p.Number), Size: p.ActualSize})
		}
	}
	return nil
}

func (v *Version) setDigest() {
	st := v.stored
	text, _, hasCount := strings.Cut(v.ETag, "-")
	digest, err := hex.DecodeString(text)
	switch {
	case err != nil || len(digest) != md5.Size || hasCount != st.multipart:
	case st.has(keyKMS) || st.has(keyIV) && hasCount:
		// These ETags do not derive from the content, which the cipher authenticates instead.
	case hasCount && len(st.parts) == 1 && !st.has("actual-size"):
		// Old releases, and those run with --no-compat, gave a single upload a random ETag that ends in -1.
	default:
		st.digest = digest
	}
	v.Verified = st.digest != nil || st.objectKey != nil
}
