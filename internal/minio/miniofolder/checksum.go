package miniofolder

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/http"

	"github.com/minio/sio"
)

// These flags accompany the bit of a checksum's algorithm.
const sumTrailing, sumMultipart, sumHasParts, sumFullObject = 1, 1 << 6, 1 << 7, 1 << 9

var checksumAlgorithms = map[uint64]struct {
	name string
	size int64
}{1 << 1: {"Sha256", 32}, 1 << 2: {"Sha1", 20}, 1 << 3: {"Crc32", 4}, 1 << 4: {"Crc32c", 4}, 1 << 8: {"Crc64nvme", 8}}

func (d *decoder) varint() uint64 {
	n, size := binary.Uvarint(d.rest)
	d.require(size > 0)
	d.take(int64(size))
	return n
}

// setChecksums decodes the S3 checksum that the client sent with the upload.
//
//	varint flags | checksum | varint number of parts | checksum of each part
func (v *Version) setChecksums() error {
	d := &decoder{rest: []byte(v.stored.system["crc"])}
	if len(d.rest) > 0 && v.stored.objectKey != nil {
		// After a copy that changed the encryption, the checksum is still under the old key, and MinIO shows none.
		d.rest, _ = decryptAll(mac(v.stored.objectKey, "object-checksum"), d.rest)
	}
	if len(d.rest) == 0 || d.rest[0] == sio.Version20 {
		return nil
	}
	flags := d.varint()
	algorithm, known := checksumAlgorithms[flags&^(sumTrailing|sumMultipart|sumHasParts|sumFullObject)]
	if !known {
		return unknownFormat("checksums of type %#x", flags)
	}
	if len(d.rest) == 0 {
		return nil // Some releases store only the type of a trailing checksum.
	}
	name := "X-Amz-Checksum-" + algorithm.name
	next := func() string { return base64.StdEncoding.EncodeToString(d.take(algorithm.size)) }
	sum := next()
	if flags&sumMultipart != 0 {
		count := d.varint()
		if flags&sumFullObject != 0 || algorithm.name == "Crc64nvme" {
			v.Header.Set("X-Amz-Checksum-Type", "FULL_OBJECT")
		} else {
			sum += fmt.Sprint("-", count)
		}
		if flags&sumHasParts != 0 && count == uint64(len(v.Parts)) {
			for i := range v.Parts {
				v.Parts[i].Header = http.Header{name: {next()}}
			}
		}
	}
	v.Header.Set(name, sum)
	return d.err
}
