package monitor

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// connectTimeout bounds the search for a metaserver, and readTimeout that search with the reading of the cluster.
const connectTimeout, readTimeout = 3 * time.Second, 13 * time.Second

// Report describes a single role, and the cluster as it sees that with its own certificate. It is passed between
// processes as JSON.
type Report struct {
	Machine diagnosis.Machine
	// Status is an encoded pb.ClusterStatus, and Findings a pb.FindingsAnswer. Both are nil if no metaserver has
	// responded. Only a metaserver may read the findings.
	Status, Findings []byte
	IsCurrent        bool
	Transfers        map[uint32]string
	Paths            map[string]pathcheck.Path
	// IsUnconfirmed means that only the settings of a unit show this server. It may never have run.
	IsUnconfirmed bool
}

type reading = diagnosis.Reading[*pb.FindingsAnswer]

func newReport(m diagnosis.Machine, r reading) Report {
	report := Report{Machine: m, IsCurrent: r.IsCurrent, Transfers: r.Transfers, Paths: r.Paths}
	if r.Err == nil && r.Status != nil {
		report.Status, _ = proto.Marshal(r.Status) // It was decoded just now.
	}
	if r.Err == nil && r.Value != nil {
		report.Findings, _ = proto.Marshal(r.Value)
	}
	return report
}

// Facts returns the facts without links.
func (r Report) Facts() diagnosis.Facts {
	status := &pb.ClusterStatus{}
	if len(r.Status) == 0 || proto.Unmarshal(r.Status, status) != nil {
		return diagnosis.Facts{Machine: r.Machine}
	}
	return diagnosis.Facts{Machine: r.Machine, Status: status, IsCurrent: r.IsCurrent, Transfers: r.Transfers, Paths: r.Paths}
}

// ClusterFindings returns the findings of the cluster, or nil if they are unknown.
func (r Report) ClusterFindings() *pb.FindingsAnswer {
	answer := &pb.FindingsAnswer{}
	if len(r.Findings) == 0 || proto.Unmarshal(r.Findings, answer) != nil {
		return nil
	}
	return answer
}

// openClient blocks while the disk with the certificate hangs.
func openClient(ctx context.Context, cfg client.Config) (*client.Client, error) {
	if len(cfg.Endpoints) == 0 {
		return nil, protocol.Errorf(protocol.Unavailable, "no metaserver is known")
	}
	ctx, cancel := pathcheck.WithTimeout(ctx, connectTimeout, pathcheck.RoundTripsOfRequest, cfg.Endpoints...)
	defer cancel()
	cfg.Endpoints = slices.Compact(slices.Sorted(slices.Values(cfg.Endpoints)))
	return client.Open(ctx, cfg)
}

func connectAndRead(ctx context.Context, role diagnosis.Role, cfg client.Config, withFindings bool) reading {
	c, err := openClient(ctx, cfg)
	if err != nil {
		return reading{Err: err}
	}
	defer c.Close()
	return readCluster(ctx, role, c, withFindings)
}

// readCluster asks only for what the certificate of the role allows, and probes the blockservers if it serves clients.
func readCluster(ctx context.Context, role diagnosis.Role, c *client.Client, withFindings bool) reading {
	mayReadFindings := role == "" || role == diagnosis.Metaserver
	r := diagnosis.ReadCluster(ctx, c, func(ctx context.Context, c *client.Client, stale bool) (*pb.FindingsAnswer, error) {
		if !withFindings || !mayReadFindings {
			return nil, nil
		}
		return admin.New(c).Findings(ctx, stale)
	})
	r.ProbeNodes(ctx, c, role == "" || role == diagnosis.Gateway)
	return r
}
