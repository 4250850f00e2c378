package remote

import (
	"cmp"
	"slices"
	"strings"
)

// Google Cloud Storage calls versions generations, and has no delete markers. A header would give it S3's words, but
// it refuses headers of its own in a request that has S3's signature.

// googleNamespace is that of its XML documents.
const googleNamespace = "http://doc.s3.amazonaws.com/2006-03-01"

// ofGenerations has its parameters for those of S3.
var ofGenerations = map[string]string{"key-marker": "marker", "version-id-marker": "generation-marker", "versionId": "generation"}

// madeMarkerPrefix begins the id of a delete marker that stands for a name without a live generation.
const madeMarkerPrefix = "deleted-"

// orderGenerations orders the generations of one name from the oldest to the newest, and adds a delete marker if the
// newest is not live.
func orderGenerations(lines []Version) []Version {
	slices.SortFunc(lines, func(x, y Version) int { return cmp.Or(cmp.Compare(len(x.ID), len(y.ID)), strings.Compare(x.ID, y.ID)) })
	for i := range len(lines) - 1 {
		lines[i].Latest = false
	}
	newest := lines[len(lines)-1]
	if newest.Latest {
		return lines
	}
	return append(lines, Version{
		Bucket: newest.Bucket, Name: newest.Name, ID: madeMarkerPrefix + newest.ID, Marker: true, Latest: true,
		Modified: cmp.Or(newest.deleted, newest.Modified),
	})
}
