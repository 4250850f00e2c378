package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// PresentCodes returns those of the cluster's codes that some bucket or stripe still has.
func PresentCodes(r Reader) ([]*pb.CodeUse, error) {
	cluster, err := ClusterRow(r)
	if err != nil || len(cluster.GetCodes()) == 0 {
		return nil, err
	}
	return presentCodes(r, cluster)
}

func presentCodes(r Reader, cluster *record.Cluster) ([]*pb.CodeUse, error) {
	found := map[uint32]bool{}
	err := scanRows(r, []byte{tableBuckets}, func(_ []byte, row *record.Bucket) bool {
		if row.Code != 0 {
			found[row.Code] = true
		}
		return len(found) < len(cluster.Codes)
	})
	return slices.DeleteFunc(slices.Clone(cluster.Codes), func(use *pb.CodeUse) bool { return !found[use.Code] && use.Stripes == 0 }), err
}

// Converting is a bucket whose existing objects are being converted.
type Converting struct {
	Bucket string
	// Code is 0 if they get copies.
	Code protocol.Code
	// Converted counts the objects so far, and Objects all that the bucket has, with old versions and the trash.
	Converted, Objects uint64
}

// Conversions returns the first conversions that run, by bucket.
func Conversions(r Reader, limit int) (list []Converting, err error) {
	err = scanRows(r, []byte{tableConversions}, func(key []byte, c *record.Conversion) bool {
		list = append(list, Converting{Bucket: string(key[1:]), Converted: c.Converted})
		return len(list) < limit
	})
	for i := 0; i < len(list) && err == nil; i++ {
		c := &list[i]
		row, failed := BucketRow(r, c.Bucket)
		used, alsoFailed := readUsage(r, c.Bucket)
		if err = cmp.Or(failed, alsoFailed); err == nil {
			c.Code, c.Objects = protocol.Code(row.Code), used.toPB(c.Bucket, row).GetTotal().GetObjects()
		}
	}
	return list, err
}
