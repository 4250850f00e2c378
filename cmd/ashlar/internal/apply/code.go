package apply

import (
	"context"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ParseCodeWait reads how long blocks or stripes wait. The cluster takes 0 for its default, so no wait is a millisecond.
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
		return code.at.errorf("a bucket has either a replication factor (copies) or an erasure code (code); remove one of them")
	}
	if writes := findWanted(b.settings, "code-writes"); writes.text == "on" && (code.text == bucketsetting.CodeText(0) || code.text == "" && copies.text != "") {
		return writes.at.errorf("code-writes needs an erasure code; add one, as in code: 4+2, or remove this line")
	}
	return nil
}

func (c *cluster) codeAfter(ctx context.Context) (time.Duration, error) {
	s, err := c.workSettings(ctx)
	return time.Duration(s.GetCodeAfterMs()) * time.Millisecond, err
}

func (c *cluster) setCodeAfter(ctx context.Context, d time.Duration) error {
	return c.setWork(ctx, &pb.WorkSetRequest{CodeAfterMs: new(uint64(d.Milliseconds()))})
}

func (c *cluster) recodeWithin(ctx context.Context) (time.Duration, error) {
	s, err := c.workSettings(ctx)
	return time.Duration(s.GetRecodeWithinMs()) * time.Millisecond, err
}

func (c *cluster) setRecodeWithin(ctx context.Context, d time.Duration) error {
	return c.setWork(ctx, &pb.WorkSetRequest{RecodeWithinMs: new(uint64(d.Milliseconds()))})
}
