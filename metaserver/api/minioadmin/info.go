package minioadmin

import (
	"github.com/ashlar/ashlar/internal/cluster/release"
	"github.com/ashlar/ashlar/protocol/pb"
)

// showServer describes each blockserver as a server with one drive. Ashlar has no erasure sets to report.
func showServer(r *request) (any, error) {
	nodes, err := r.service.ListNodes(r.ctx)
	if err != nil {
		return nil, err
	}
	servers, online := []object{}, 0
	for _, info := range nodes.Nodes {
		n, state, driveState := info.GetNode(), "online", "ok"
		switch {
		case !n.GetReachable():
			state, driveState = "offline", "offline"
		case n.GetBadDisks() > 0:
			driveState = "faulty"
		default:
			online++
		}
		servers = append(servers, object{
			"state": state, "endpoint": n.GetAddress(), "version": "Ashlar " + release.Name(),
			"drives": []object{{
				"endpoint": n.GetAddress(), "state": driveState,
				"totalspace": n.GetCapacityBytes(), "usedspace": info.ObservedUsedBytes, "availspace": info.ObservedFreeBytes,
			}},
		})
	}
	result, err := r.sumUsage()
	if err != nil {
		return nil, err
	}
	result["mode"], result["servers"] = "online", servers
	result["backend"] = object{"backendType": "Ashlar", "onlineDisks": online, "offlineDisks": len(servers) - online}
	return result, nil
}

func (r *request) sumUsage() (object, error) {
	var buckets, objects, noncurrent, markers, size uint64
	for q := (&pb.BucketListRequest{}); ; {
		page, err := r.service.ListUsage(r.ctx, q)
		if err != nil {
			return nil, err
		}
		for _, b := range page.Buckets {
			buckets++
			objects += b.Current.GetObjects()
			noncurrent += b.Noncurrent.GetObjects()
			markers += b.DeleteMarkers.GetObjects()
			size += b.Current.GetBytes() + b.Noncurrent.GetBytes()
		}
		if q.After = page.Next; q.After == "" {
			return object{
				"buckets": object{"count": buckets}, "objects": object{"count": objects}, "versions": object{"count": objects + noncurrent},
				"deletemarkers": object{"count": markers}, "usage": object{"size": size},
			}, nil
		}
	}
}
