package s3

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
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
	if q.encryption.key != nil { // The SSE-C key decrypts the checksums.
		if err := q.unlockUpload(upload); err != nil {
			return err
		}
	}
	initiator := q.ownerOf(upload)
	after := 0
	if text := q.query.Get("part-number-marker"); text != "" {
		if after, err = strconv.Atoi(text); err != nil || after < 0 {
			return refuse("InvalidArgument", "part-number-marker must be a part number")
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
		Bucket: q.bucket, Key: q.name, UploadID: id, Initiator: initiator, Owner: initiator,
		StorageClass: storageClassOf(upload), PartNumberMarker: after, MaxParts: limit,
		ChecksumAlgorithm: upload.UserMetadata[keyAlgorithm], ChecksumType: upload.UserMetadata[keyType],
	}
	if limit > 0 {
		parts, more, err := q.gateway.listParts(q.ctx(), id, min(after, maxParts), limit)
		if err != nil {
			return err
		}
		for _, p := range parts {
			p = q.reveal(p)
			sum := partChecksum(p, algorithmOf(upload)).forXML()
			sum.ChecksumType = ""
			out.Part = append(out.Part, listedPart{numberOf(p), formatTime(p.Modified), etagOf(p), p.Size, sum})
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
		return 0, refuse("InvalidArgument", parameter+" must be a number, 0 or more, not "+protocol.Quote(text))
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
	l, err := q.readListQuery("max-uploads")
	if err != nil {
		return err
	}
	limit, show := l.limit, l.show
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
		Bucket: q.bucket, KeyMarker: show(marker), UploadIDMarker: idMarker, Prefix: show(l.prefix), Delimiter: l.escape(l.delimiter),
		EncodingType: q.query.Get("encoding-type"), MaxUploads: limit,
	}
	if limit > 0 {
		found, err := q.findUploads(limit + 1)
		if err != nil {
			return err
		}
		if out.IsTruncated = len(found) > limit; out.IsTruncated {
			found, err = endAtMarker(found[:limit], func(e foundUpload) string {
				name, _ := splitUploadName(q.bucket, e.Object)
				return show(cmp.Or(e.Prefix, name))
			})
			if err != nil {
				return err
			}
		}
		for _, e := range found {
			if e.IsPrefix() {
				out.CommonPrefixes = append(out.CommonPrefixes, listedPrefix{show(e.Prefix)})
				out.NextKeyMarker, out.NextUploadIDMarker = show(e.Prefix), ""
				continue
			}
			name, id := splitUploadName(q.bucket, e.Object)
			initiator := q.ownerOf(e.Object)
			out.Upload = append(out.Upload, listedUpload{
				Key: show(name), UploadID: id, Initiator: initiator, Owner: initiator,
				StorageClass: storageClassOf(e.Object), Initiated: formatTime(e.Modified),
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

// foundUpload is an upload or a common prefix, with the text by which it is sorted.
type foundUpload struct {
	client.Entry
	order string
}

// findUploads returns the first n multipart uploads and common prefixes that match the query. Record names may be
// truncated, so the cluster's sort order is reliable only for their first uncutHead bytes; this function compares the
// rest.
func (q *request) findUploads(n int) (found []foundUpload, err error) {
	prefix, delimiter, marker := q.query.Get("prefix"), q.query.Get("delimiter"), q.query.Get("key-marker")
	root, after := uploadPrefix+q.bucket+"/", ""
	if marker != "" {
		// Without an id, the page begins after all uploads of the marker's name.
		after = root + marker + idSeparator + cmp.Or(q.query.Get("upload-id-marker"), "~")
	}
	for e, err := range q.gateway.client.List(q.ctx(), StateBucket,
		client.WithPrefix(cutText(root+prefix, uncutHead)), client.StartAfter(cutText(after, uncutHead))) {
		if err != nil {
			return nil, err
		}
		if len(found) == n && cutText(e.Name, uncutHead) > found[n-1].order {
			break
		}
		name, id := splitUploadName(q.bucket, e.Object)
		one := foundUpload{e, root + name + idSeparator + id}
		rest, wanted := strings.CutPrefix(name, prefix)
		if !wanted || one.order <= after {
			continue
		}
		if before, _, grouped := strings.Cut(rest, delimiter); delimiter != "" && grouped {
			common := prefix + before + delimiter
			if strings.HasPrefix(marker, common) {
				continue
			}
			one = foundUpload{client.Entry{Prefix: common}, root + common}
		}
		if at, known := slices.BinarySearchFunc(found, one, func(a, b foundUpload) int { return cmp.Compare(a.order, b.order) }); !known {
			found = slices.Insert(found, at, one)
			found = found[:min(n, len(found))]
		}
	}
	return found, nil
}
