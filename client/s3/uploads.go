package s3

import (
	"encoding/xml"
	"net/http"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/sigv4"
	"github.com/ashlar/ashlar/protocol"
)

type listedPart struct {
	PartNumber   int
	LastModified string
	ETag         string
	Size         int64
	checksums
}

// listOwnParts lists the parts of an upload.
func (q *request) listOwnParts() error {
	upload, id, err := q.openUpload()
	if err != nil {
		return err
	}
	limit, err := q.readLimit("max-parts")
	if err != nil {
		return err
	}
	initiator, err := q.ownerOf(upload)
	if err != nil {
		return err
	}
	after := 0
	if text := q.query.Get("part-number-marker"); text != "" {
		if after, err = strconv.Atoi(text); err != nil || after < 0 {
			return refuse("InvalidArgument", "part-number-marker is the number of a part")
		}
	}
	out := struct {
		XMLName              xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListPartsResult"`
		Bucket               string
		Key                  string
		UploadID             string `xml:"UploadId"`
		Initiator            owner  `xml:"Initiator"`
		Owner                owner  `xml:"Owner"`
		StorageClass         string
		PartNumberMarker     int
		NextPartNumberMarker int
		MaxParts             int
		IsTruncated          bool
		ChecksumAlgorithm    string `xml:",omitempty"`
		ChecksumType         string `xml:",omitempty"`
		Part                 []listedPart
	}{
		Bucket: q.bucket, Key: q.name, UploadID: id, Initiator: initiator, Owner: initiator, StorageClass: "STANDARD", PartNumberMarker: after, MaxParts: limit,
		ChecksumAlgorithm: upload.UserMetadata[keyAlgorithm], ChecksumType: upload.UserMetadata[keyType],
	}
	if limit > 0 {
		parts, more, err := q.gateway.listParts(q.ctx(), id, min(after, maxParts), limit)
		if err != nil {
			return err
		}
		for _, p := range parts {
			sum := partChecksum(p, algorithmOf(upload)).forXML()
			sum.ChecksumType = ""
			out.Part = append(out.Part, listedPart{numberOf(p), p.Modified.UTC().Format(timeLayout), etagOf(p), p.Size, sum})
			out.NextPartNumberMarker = numberOf(p)
		}
		out.IsTruncated = more
	}
	q.showRule(upload.Modified)
	q.writeXML(http.StatusOK, out)
	return nil
}

// readLimit reads how many entries a page of a listing has.
func (q *request) readLimit(parameter string) (int, error) {
	text := q.query.Get(parameter)
	if text == "" {
		return protocol.MaxListPage, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return 0, refuse("InvalidArgument", parameter+" is a number from 0 on")
	}
	return min(n, protocol.MaxListPage), nil
}

type listedUpload struct {
	Key               string
	UploadID          string `xml:"UploadId"`
	Initiator         owner  `xml:"Initiator"`
	Owner             owner  `xml:"Owner"`
	StorageClass      string
	Initiated         string
	ChecksumAlgorithm string `xml:",omitempty"`
	ChecksumType      string `xml:",omitempty"`
}

// listUploads lists the uploads of a bucket that were neither completed nor aborted.
func (q *request) listUploads() error {
	if _, err := q.gateway.checkBucket(q.ctx(), q.bucket); err != nil {
		return err
	}
	limit, err := q.readLimit("max-uploads")
	if err != nil {
		return err
	}
	prefix, delimiter, show := q.query.Get("prefix"), q.query.Get("delimiter"), func(text string) string { return text }
	if q.query.Get("encoding-type") == "url" {
		show = func(text string) string { return sigv4.Escape(text, true) }
	}
	marker, idMarker := q.query.Get("key-marker"), q.query.Get("upload-id-marker")
	out := struct {
		XMLName            xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListMultipartUploadsResult"`
		Bucket             string
		KeyMarker          string
		UploadIDMarker     string `xml:"UploadIdMarker"`
		NextKeyMarker      string
		NextUploadIDMarker string `xml:"NextUploadIdMarker"`
		Prefix             string
		Delimiter          string `xml:",omitempty"`
		EncodingType       string `xml:",omitempty"`
		MaxUploads         int
		IsTruncated        bool
		Upload             []listedUpload
		CommonPrefixes     []listedPrefix
	}{
		Bucket: q.bucket, KeyMarker: show(marker), UploadIDMarker: idMarker, Prefix: show(prefix), Delimiter: show(delimiter),
		EncodingType: q.query.Get("encoding-type"), MaxUploads: limit,
	}
	if limit > 0 {
		root := uploadPrefix + q.bucket + "/"
		after := ""
		if marker != "" {
			// Without an id, the page begins after all uploads of the marker's name.
			after = uploadName(q.bucket, marker, idMarker)
			if idMarker == "" {
				after += "~" // after all ids
			}
		}
		group := ""
		for e, err := range q.gateway.client.List(q.ctx(), StateBucket, client.WithPrefix(root+prefix), client.StartAfter(after)) {
			if err != nil {
				return err
			}
			name, id := splitUploadName(q.bucket, e.Name)
			common := ""
			if before, _, found := strings.Cut(strings.TrimPrefix(name, prefix), delimiter); delimiter != "" && found {
				common = prefix + before + delimiter
			}
			if common != "" && (common == group || strings.HasPrefix(marker, common)) {
				continue
			}
			if len(out.Upload)+len(out.CommonPrefixes) == limit {
				out.IsTruncated = true
				break
			}
			if group = common; common != "" {
				out.CommonPrefixes = append(out.CommonPrefixes, listedPrefix{show(common)})
				out.NextKeyMarker, out.NextUploadIDMarker = show(common), ""
				continue
			}
			initiator, err := q.ownerOf(e.Object)
			if err != nil {
				return err
			}
			out.Upload = append(out.Upload, listedUpload{
				Key: show(name), UploadID: id, Initiator: initiator, Owner: initiator, StorageClass: "STANDARD", Initiated: e.Modified.UTC().Format(timeLayout),
				ChecksumAlgorithm: e.UserMetadata[keyAlgorithm], ChecksumType: e.UserMetadata[keyType],
			})
			out.NextKeyMarker, out.NextUploadIDMarker = show(name), id
		}
	}
	if !out.IsTruncated {
		out.NextKeyMarker, out.NextUploadIDMarker = "", ""
	}
	q.writeXML(http.StatusOK, out)
	return nil
}
