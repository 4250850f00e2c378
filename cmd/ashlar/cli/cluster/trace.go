package cluster

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/logging/load"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// phasesFrom is the latency from which a line shows its phases without --slower-than.
const phasesFrom = 100 * time.Millisecond

// TraceCommand makes `ashlar trace`.
func TraceCommand(a *app.App) *cobra.Command {
	var slowerThan time.Duration
	var count uint64
	filter := &pb.TraceFilter{}
	cmd := &cobra.Command{
		Use:   "trace [BUCKET[/PREFIX]]",
		Short: "Print S3 requests as they happen",
		Long: "trace prints each request that a gateway finishes, if it matches all filters, until you interrupt it.\n" +
			"A denied request shows the rule that decided, and a slow one where its time went. Headers and query\n" +
			"strings are never shown. It needs the rights of an operator.\n\n" +
			"Requests never wait for a trace. If it cannot keep up, it drops lines and says how many.",
		Example: "  ashlar trace --errors\n  ashlar trace docs/reports/ --user ann\n  ashlar trace --slower-than 500ms --count 10 -o json",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if slowerThan < 0 {
				return protocol.Errorf(protocol.InvalidArgument, "--slower-than must not be negative: %s", slowerThan)
			}
			filter.SlowerThanUs = uint64(slowerThan.Microseconds())
			if len(args) > 0 {
				o, err := location.ParsePrefix(args[0])
				if err != nil {
					return err
				}
				filter.Bucket, filter.Prefix = o.Bucket, o.Key
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) (err error) {
				ctx, stop := context.WithCancel(cmd.Context())
				defer stop()
				if filter.Key, err = cmdutil.ResolveKeyName(ctx, a, admin.New(c), filter.Key); err != nil {
					return err
				}
				t := &tracer{
					a: a, c: c, request: &pb.TraceRequest{Filter: filter}, count: count, stop: stop,
					rows: a.Screen.NewRows(0, 0, len("0.25ms"), len("1023 KiB"), 0, 0, len("ListObjectsV2")),
				}
				defer t.end(ctx)
				return a.PollLeader(ctx, load.TraceEvery, t.poll)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&filter.Key, "key", "", "only requests that name the access key with this `id` or name")
	f.StringVar(&filter.User, "user", "", "only requests of the user or role with this `name`, including its sessions")
	f.StringVar(&filter.Owner, "owner", "", "only requests of the keys, users and roles of this `owner`")
	f.StringVar(&filter.Address, "address", "", "only requests from this IP `address` or CIDR range")
	f.StringVar(&filter.Operation, "operation", "", "only this S3 `operation`, such as PutObject")
	f.BoolVar(&filter.Errors, "errors", false, "only refused and failed requests")
	f.DurationVar(&slowerThan, "slower-than", 0, "only requests that take at least this `duration`")
	f.Uint64Var(&count, "count", 0, "exit after this many `lines`")
	return cmd
}

// tracer fetches and prints the lines of one trace.
type tracer struct {
	a       *app.App
	c       *client.Client
	rows    *terminal.Rows
	request *pb.TraceRequest
	// stop is called when count lines are printed, unless count is 0.
	stop           func()
	count, printed uint64
	// These are what the user has been told.
	dropped  uint64
	gateways int
	warnings []string
}

func (t *tracer) poll(ctx context.Context) error {
	var resp pb.TraceAnswer
	if err := t.c.Ask(ctx, protocol.PathLoadTrace, t.request, &resp); err != nil {
		return err
	}
	batch := resp.GetBatch()
	if batch.GetId() != t.request.Id {
		if t.request.Id != 0 {
			t.a.Screen.Notef("ashlar: warning: requests may be missing here: the trace restarts, because the leader has changed or the trace was stalled")
		}
		t.request.Id, t.request.Received, t.dropped, t.gateways = batch.GetId(), 0, 0, 0
	}
	t.noteSources(resp.GetSources())
	if dropped := batch.GetDropped() - t.dropped; dropped > 0 {
		t.a.Screen.Notef("ashlar: warning: dropped %s, because the trace cannot keep up; add a filter", text.Count(dropped, "line"))
		t.dropped += dropped
	}
	t.request.Received += uint64(len(batch.GetLines()))
	for _, line := range batch.GetLines() {
		if err := t.print(report.TraceLineOf(line)); err != nil {
			return err
		}
		if t.printed++; t.printed == t.count {
			t.stop()
			break
		}
	}
	return nil
}

// noteSources prints new warnings, and the number of traced gateways once all have begun.
func (t *tracer) noteSources(s *pb.LoadSources) {
	warnings := report.LoadWarnings(s)
	for _, warning := range warnings {
		if !slices.Contains(t.warnings, warning) {
			t.a.Screen.Notef("ashlar: warning: %s", warning)
		}
	}
	t.warnings = warnings
	in := map[pb.GatewayLoad_State]int{}
	for _, g := range s.GetGateways() {
		in[g.State]++
	}
	if in[pb.GatewayLoad_STARTING] == 0 && in[pb.GatewayLoad_REPORTING] != t.gateways {
		t.gateways = in[pb.GatewayLoad_REPORTING]
		t.a.Screen.Notef("tracing %s", text.Count(t.gateways, "gateway"))
	}
}

// traceTime is RFC 3339 with milliseconds. It has no space, because scripts expect one column.
const traceTime = "2006-01-02T15:04:05.000Z07:00"

func (t *tracer) print(l report.TraceLine) error {
	if t.a.Screen.JSON {
		return printEscapedJSON(t.a, l)
	}
	isSlow := t.request.Filter.SlowerThanUs > 0 || l.Seconds >= phasesFrom.Seconds()
	t.rows.Print(l.Time.Local().Format(traceTime), strconv.Itoa(l.Status), report.FormatLatency(l.Seconds), text.Size(l.Received+l.Sent),
		l.Address, l.Client(), cmp.Or(l.Operation, l.Method), l.Describe(isSlow))
	return t.a.Screen.WriteError()
}

// end frees the trace in the leader. If that fails, the trace times out there.
func (t *tracer) end(ctx context.Context) {
	if t.request.Id != 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = t.c.Ask(ctx, protocol.PathLoadTrace, &pb.TraceRequest{Id: t.request.Id, IsLast: true}, &pb.TraceAnswer{})
	}
}
