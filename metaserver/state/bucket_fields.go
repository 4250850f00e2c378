package state

import (
	"cmp"
	"fmt"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// bucketFields lists what a pb.BucketChange can change in the row of a created bucket. To add a field, add
// an entry here. The entries run in this order, so a later one sees what earlier ones have changed.
var bucketFields = []bucketField{
	{
		validate: func(_ string, c *pb.BucketChange) error { return protocol.CheckOwner(c.GetOwner()) },
		describe: func(f *request, c *pb.BucketChange) {
			if c.Owner != nil {
				f.addNumber(1).addText(*c.Owner)
			}
		},
		change: changeOwner,
		reset:  func(row *record.Bucket) { row.Owner, row.PreviousOwners = "", nil },
		show:   func(row *record.Bucket, info *pb.BucketInfo) { info.Owner = row.Owner },
	},
	quotaField,
	blockSizeField,
	cutField,
	compressionField,
	versioningField,
	lockField,
	lifecycleField,
	feedField,
	notificationsField,
	scheduleField,
	websiteField,
	showsField,
	{validate: validateSettingChanges, describe: (*request).addSettingChanges, change: checkSettingChanges},
}

// bucketField is one field of a bucket's row, or a few that belong together. No function gets a nil change.
type bucketField struct {
	// validate checks form and limits without looking at the state.
	validate func(bucket string, c *pb.BucketChange) error
	// describe adds the field's number and value, if the field is set, to the fingerprint that identifies a retried
	// request.
	describe func(*request, *pb.BucketChange)
	// change changes only row, and returns for the audit what it has changed, such as "owner eve". After an
	// error, the row is not stored.
	change func(a *applier, bucket string, row *record.Bucket, c *pb.BucketChange) (changed []string, err error)
	// reset clears the field when the bucket is deleted. It is nil if the field outlives the bucket; needsRow must then
	// test the field.
	reset func(*record.Bucket)
	// show adds the field to a response; it may be nil.
	show func(*record.Bucket, *pb.BucketInfo)
}

func validateBucketChange(bucket string, c *pb.BucketChange) error {
	if err := validateCreatable(bucket); err != nil || c == nil {
		return err
	}
	for _, f := range bucketFields {
		if err := f.validate(bucket, c); err != nil {
			return err
		}
	}
	return nil
}

func (f *request) addBucketChange(c *pb.BucketChange) {
	for _, field := range bucketFields {
		field.describe(f, cmp.Or(c, &pb.BucketChange{}))
	}
}

// changeFields makes a change in row, and stores nothing.
func (a *applier) changeFields(bucket string, row *record.Bucket, c *pb.BucketChange) (changed []string, err error) {
	for _, f := range bucketFields {
		more, err := f.change(a, bucket, row, cmp.Or(c, &pb.BucketChange{}))
		if err != nil {
			return nil, err
		}
		changed = append(changed, more...)
	}
	return changed, nil
}

// blockSizeField is the bucket's preferred block size, which the server does not enforce: older clients do not know the
// setting, and a copied object keeps the blocks of its source.
var blockSizeField = bucketField{
	validate: func(_ string, c *pb.BucketChange) error {
		return protocol.CheckBucketBlockSize(int64(c.GetBlockSize()))
	},
	describe: func(f *request, c *pb.BucketChange) {
		if c.BlockSize != nil {
			f.addNumber(140).addNumber(uint64(*c.BlockSize))
		}
	},
	change: changeBlockSize,
	reset:  func(row *record.Bucket) { row.BlockSize = 0 },
	show:   func(row *record.Bucket, info *pb.BucketInfo) { info.BlockSize = row.BlockSize },
}

func changeBlockSize(_ *applier, _ string, row *record.Bucket, c *pb.BucketChange) ([]string, error) {
	if c.BlockSize == nil || *c.BlockSize == row.BlockSize {
		return nil, nil
	}
	if row.BlockSize = *c.BlockSize; row.BlockSize == 0 {
		return []string{"default block size"}, nil
	}
	return []string{fmt.Sprintf("block size %d", row.BlockSize)}, nil
}
