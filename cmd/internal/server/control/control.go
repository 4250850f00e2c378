// Package control carries commands to a server that runs on the same machine. It works without a quorum.
//
// A command is an HTTP POST of JSON to a Unix socket beside the server's login file, or beside the record of a single
// role. Only the server's user and root can connect. They can read the server's disks too, so the socket may offer what
// no certificate allows: to begin a new Raft group, and break-glass mode.
package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxBody bounds a request and a response, in bytes.
	maxBody = 16 << 20
	// headerTimeout bounds the wait for the header of a request.
	headerTimeout = 10 * time.Second
	// holdHeader marks a request of Hold.
	holdHeader = "Ashlar-Hold"
)

// ErrNoServer is the cause if no server listens beside a login file.
var ErrNoServer = errors.New("no `ashlar server` of this user runs on this machine")

// failure is the body of a response to a command that has failed.
type failure struct {
	Kind   string `json:"kind"`
	Detail string `json:"detail"`
}

// Handle adds a command to s.
func Handle[Q, R any](s *Server, path string, run func(context.Context, Q) (R, error)) {
	s.routes.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var request Q
		var response any
		// The server notices that the caller has gone only after the whole body was read.
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
		if err == nil {
			err = json.Unmarshal(body, &request)
		}
		if err != nil {
			err = protocol.Errorf(protocol.InvalidArgument, "the server cannot read the command: %w", err)
		} else {
			response, err = run(r.Context(), request)
		}
		if e := protocol.AsError(err); e != nil {
			w.WriteHeader(e.Kind.HTTPStatus())
			response = failure{e.Kind.String(), e.Detail}
		}
		_ = json.NewEncoder(w).Encode(response) // the caller may have gone
		if err == nil && r.Header.Get(holdHeader) != "" {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	})
}

// Call sends a command to the server that has saved this login file, and waits for its result.
func Call(ctx context.Context, login, path string, request, response any) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return send(ctx, login, path, http.Header{}, request, response)
}

// Hold is Call, but the context of the command lasts beyond its result: until ctx is done, or this process ends.
func Hold(ctx context.Context, login, path string, request, response any) error {
	return send(ctx, login, path, http.Header{holdHeader: {"true"}}, request, response)
}

// send keeps the connection until ctx is done.
func send(ctx context.Context, login, path string, header http.Header, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://server"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	q.Header = header
	conn, err := dial(ctx, socketOf(login))
	if err != nil {
		return protocol.Errorf(protocol.Unavailable, "%w", ErrNoServer)
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	r, err := transport.RoundTrip(q)
	if err != nil {
		return protocol.Errorf(protocol.UnknownOutcome, "the server has not responded; run the command again: %w", err)
	}
	context.AfterFunc(ctx, func() { _ = r.Body.Close() })
	decoder := json.NewDecoder(io.LimitReader(r.Body, maxBody))
	if r.StatusCode == http.StatusOK {
		return decoder.Decode(response)
	}
	var f failure
	if decoder.Decode(&f) != nil {
		return protocol.Errorf(protocol.Unsupported, "the running server does not know this command; restart it with this release")
	}
	return protocol.Errorf(protocol.ParseKind(f.Kind), "%s", f.Detail)
}
