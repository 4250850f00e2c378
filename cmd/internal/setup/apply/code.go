package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ParseCodeWait parses an erasure coding delay for blocks or stripes. The cluster treats 0 as its default, so a zero
// delay becomes one millisecond.
func ParseCodeWait(input string) (time.Duration, error) {
	d, err := text.ParseDuration(input)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("a time, as in 0, 12h or 7d, not %s", protocol.Quote(input))
	}
	return max(d.Truncate(time.Millisecond), time.Millisecond), nil
}

func (b wantedBucket) checkCode() error {
	code, copies := findWanted(b.settings, "code"), findWanted(b.settings, "copies")
	if code.text != "" && code.text != bucketsetting.CodeText(0) && copies.text != "" && copies.text != bucketsetting.CopiesText(0) {
		return code.at.errorf("a bucket must not have both a replication factor (copies) and an erasure code (code); remove one of them")
	}
	if writes := findWanted(b.settings, "code-writes"); writes.text == "on" && (code.text == off || code.text == "" && copies.text != "") {
		return writes.at.errorf("code-writes needs an erasure code; add one, as in code: 4+2, or remove this line")
	}
	return nil
}

// off is the value that disables the settings code and code-writes.
const off = "off"

// refuseWritesWithoutCode marks the planned change of code-writes (erasure coding at write time) as refused if the
// bucket will have no erasure code by then.
func (b wantedBucket) refuseWritesWithoutCode(ctx context.Context, c *client.Client, p *Plan) error {
	find := func(setting string) *Change {
		for _, s := range p.steps {
			if at := slices.IndexFunc(s.changes, func(c Change) bool { return c.Setting == setting }); at >= 0 {
				return &s.changes[at]
			}
		}
		return nil
	}
	code, writes := find("code"), find("code-writes")
	if writes == nil || writes.New == off || code != nil && !isRefused(*code) {
		return nil
	}
	current, err := c.Bucket(ctx, b.name)
	if current.Code == 0 {
		writes.Refused = "the bucket has no erasure code; name one that the cluster has enough nodes for, as in code: 4+2"
	}
	return err
}

// declineDefaultCode keeps a new bucket from getting the cluster's default erasure coding, if the file sets that to off.
func (b wantedBucket) declineDefaultCode(ctx context.Context, created bucket) error {
	for _, name := range []string{"code", "code-writes"} {
		if w := findWanted(b.settings, name); w.text == off {
			if err := w.write(ctx, created); err != nil {
				return err
			}
		}
	}
	return nil
}

// ParseNewBuckets reads the erasure code for new buckets: K+M, auto or off.
func ParseNewBuckets(word string) (*pb.NewBuckets, error) {
	switch strings.ToLower(word) {
	case off:
		return &pb.NewBuckets{}, nil
	case "auto":
		return &pb.NewBuckets{AutoCode: true}, nil
	}
	code, err := protocol.ParseCode(word)
	if err != nil {
		return nil, fmt.Errorf("auto, off, or an erasure code such as 4+2, not %s", protocol.Quote(word))
	}
	return &pb.NewBuckets{Code: uint32(code)}, nil
}

// NewBucketsText returns the text that ParseNewBuckets reads as n.
func NewBucketsText(n *pb.NewBuckets) string { return cmp.Or(report.NewBucketsCode(n), off) }

func newBucketsSetting() setting[*cluster, *pb.NewBuckets] {
	return setting[*cluster, *pb.NewBuckets]{
		"code", expect(ParseNewBuckets), NewBucketsText, (*cluster).newBuckets, (*cluster).setNewBuckets, nil,
	}
}

func (c *cluster) newBuckets(context.Context) (*pb.NewBuckets, error) {
	return c.status.GetNewBuckets(), nil
}

func (c *cluster) setNewBuckets(ctx context.Context, n *pb.NewBuckets) error {
	_, err := admin.New(c.client).SetRedundancy(ctx, &pb.ClusterSetRequest{NewBuckets: n})
	return err
}
