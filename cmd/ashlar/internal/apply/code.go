package apply

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ParseCode reads an erasure code, or off, which is 0.
func ParseCode(text string) (client.Code, error) {
	if strings.EqualFold(text, "off") {
		return 0, nil
	}
	code, err := protocol.ParseCode(text)
	if err != nil {
		return 0, fmt.Errorf("%d to %d data blocks and 1 to %d parity blocks, as in 6+3, or off; not %s",
			protocol.MinDataBlocks, protocol.MaxDataBlocks, protocol.MaxParityBlocks, protocol.Quote(text))
	}
	return code, nil
}

// CodeText returns the text that ParseCode reads as code.
func CodeText(code client.Code) string {
	if code == 0 {
		return "off"
	}
	return code.String()
}

// ParseCodeFlag is ParseCode for a flag, which may also be auto.
func ParseCodeFlag(text string, change *client.BucketChange) error {
	if change.AutoCode = strings.EqualFold(text, "auto"); change.AutoCode {
		return nil
	}
	code, err := ParseCode(text)
	change.Code = &code
	return err
}

// parseCodeInFile refuses auto, because a server applies its file before the other machines have joined.
func parseCodeInFile(text string) (client.Code, error) {
	if strings.EqualFold(text, "auto") {
		return 0, errors.New("a code such as 6+3, because what auto chooses depends on the nodes that have joined so far")
	}
	return ParseCode(text)
}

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
	if code.text != "" && code.text != CodeText(0) && copies.text != "" && copies.text != CopiesText(0) {
		return code.at.errorf("a bucket has a number of copies or a code; remove one of them")
	}
	return nil
}

func (b bucket) code(ctx context.Context) (client.Code, error) {
	present, err := b.client.Bucket(ctx, b.name)
	return present.Code, err
}

func (b bucket) setCode(ctx context.Context, code client.Code) error {
	_, err := b.client.SetBucket(ctx, b.name, client.BucketChange{Code: &code})
	return err
}

// refuseUnfitCode finds beforehand what the metaservers would refuse. So a server that starts before the other machines
// have joined only warns.
func (b bucket) refuseUnfitCode(ctx context.Context, _, next client.Code) (string, error) {
	if next == 0 {
		return "", nil
	}
	status, err := b.client.Status(ctx)
	if err != nil {
		return "", err
	}
	switch fit := findings.FitOf(next, status.GetNodes()); {
	case fit.Nodes < next.Pieces():
		return fmt.Sprintf("this needs %d nodes, and the cluster has %d; add nodes first", next.Pieces(), fit.Nodes), nil
	case fit.LosesZone():
		return fmt.Sprintf("this would not survive the loss of a zone; to do that on purpose, run `ashlar bucket set %s --code %s --accept-zone-loss`", b.name, next), nil
	}
	return "", nil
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
