package link

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/wait"
)

const ownTerm = 7

// startFollower returns a transport whose main loop is the test itself, and a function that
// sends it heartbeats.
func startFollower(t *testing.T) (on *Transport, send func(term uint64) (raft.AppendEntriesResponse, error)) {
	t.Helper()
	address, cfg := openPort(t)
	on = NewTransport(cfg, "follower", func() uint64 { return ownTerm }, &Ledger{})
	_, cfg = openPort(t)
	leader := raft.NewNetworkTransportWithConfig(cfg)
	t.Cleanup(func() {
		_ = on.Close()
		_ = leader.Close()
		leader.CloseStreams()
	})
	return on, func(term uint64) (resp raft.AppendEntriesResponse, err error) {
		err = leader.AppendEntries("follower", address, &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("there")}, Term: term,
		}, &resp)
		return resp, err
	}
}

// The main loop also gets heartbeats that were answered already. Otherwise a follower could
// begin an election, for example while its leader reads a snapshot for it.
func TestAnsweredHeartbeatsReachTheMainLoop(t *testing.T) {
	on, send := startFollower(t)
	for range 10 { // however many come while the main loop is busy
		resp, err := send(ownTerm)
		if err != nil || !resp.Success || resp.Term != ownTerm {
			t.Fatal(resp, err)
		}
	}
	rpc := <-on.Consumer()
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); !ok || req.Term != ownTerm || string(req.ID) != "leader" {
		t.Fatalf("the main loop is told %+v", rpc.Command)
	}
	rpc.Respond(&raft.AppendEntriesResponse{}, nil) // to nobody, and without waiting
}

// A heartbeat of another term is answered only by the main loop.
func TestHeartbeatsOfAnotherTermAreTheMainLoopsToAnswer(t *testing.T) {
	on, send := startFollower(t)
	for _, term := range []uint64{ownTerm - 1, ownTerm + 1} {
		answered := make(chan raft.AppendEntriesResponse, 1)
		go func() {
			resp, err := send(term)
			if err != nil {
				t.Error(err)
			}
			answered <- resp
		}()
		rpc := <-on.Consumer()
		if req, ok := rpc.Command.(*raft.AppendEntriesRequest); !ok || req.Term != term {
			t.Fatalf("the main loop is told %+v", rpc.Command)
		}
		rpc.Respond(&raft.AppendEntriesResponse{Term: ownTerm + 2, LastLog: 5}, nil)
		if resp := <-answered; resp.Success || resp.Term != ownTerm+2 || resp.LastLog != 5 {
			t.Fatalf("a heartbeat of term %d was answered %+v", term, resp)
		}
	}
}

// Close ends heartbeats that wait for a main loop which has ended.
func TestCloseEndsWaitingHeartbeats(t *testing.T) {
	on, send := startFollower(t)
	if _, err := send(ownTerm); err != nil { // forward waits with it
		t.Fatal(err)
	}
	ended := make(chan error, 2)
	for range cap(ended) {
		go func() {
			_, err := send(ownTerm + 1)
			ended <- err
		}()
	}
	if err := on.Close(); err != nil {
		t.Fatal(err)
	}
	for range cap(ended) {
		if <-ended == nil {
			t.Fatal("a heartbeat was answered that no main loop has heard of")
		}
	}
}

// If the main loop is busy, only a few heartbeats wait for it. The others get Busy.
func TestFewHeartbeatsWait(t *testing.T) {
	on, send := startFollower(t)
	answered := make(chan error, maxHeartbeats)
	for range maxHeartbeats {
		go func() {
			_, err := send(ownTerm + 1)
			answered <- err
		}()
	}
	wait.Until(t, "all that may wait do", func() bool { return len(on.waits) == maxHeartbeats })
	for range 3 {
		if _, err := send(ownTerm + 1); err == nil || err.Error() != errBusyMainLoop.Error() {
			t.Fatalf("one more is told %v", err)
		}
	}
	for range maxHeartbeats {
		rpc := <-on.Consumer()
		rpc.Respond(&raft.AppendEntriesResponse{Term: ownTerm + 1}, nil)
		if err := <-answered; err != nil {
			t.Fatal(err)
		}
	}
	if _, err := send(ownTerm); err != nil {
		t.Fatal(err)
	}
}
