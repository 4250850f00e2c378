package proxy

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"time"
)

const (
	// maxRequest bounds a request's size; a longer one ends its connection.
	maxRequest = 64 << 20
	// replayTimeout bounds sending one request again.
	replayTimeout = 30 * time.Second
)

// KeepRequests stores the next n requests for Replay. They are forwarded as well.
func (p *Proxy) KeepRequests(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keep, p.kept = n, nil
}

// CountKept returns how many requests are stored.
func (p *Proxy) CountKept() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.kept)
}

// KeptPaths returns the paths of the stored requests.
func (p *Proxy) KeptPaths() (paths []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, raw := range p.kept {
		paths = append(paths, string(bytes.SplitN(raw, []byte(" "), 3)[1]))
	}
	return paths
}

// Replay sends the stored requests again, in order, like copies that the network had
// delayed. It returns the bodies of the answers.
func (p *Proxy) Replay() ([][]byte, error) {
	p.mu.Lock()
	kept := p.kept
	p.mu.Unlock()
	var answers [][]byte
	for _, raw := range kept {
		body, err := p.sendAgain(raw)
		if err != nil {
			return answers, err
		}
		answers = append(answers, body)
	}
	return answers, nil
}

// copyRequests forwards requests one by one.
func (p *Proxy) copyRequests(server io.Writer, client io.Reader) {
	line := newDelayLine(server)
	defer line.close()
	in := bufio.NewReader(io.LimitReader(client, 1<<40))
	for {
		raw, err := readRequest(in)
		if err != nil {
			return
		}
		p.keepRequest(raw)
		if n, every := p.requests.Add(1), p.twiceEvery.Load(); every > 0 && n%every == 0 {
			p.doubled.Add(1)
			p.group.Go(func() { _, _ = p.sendAgain(raw) })
		}
		if !line.send(raw, p.drawDelay()) {
			return
		}
	}
}

// readRequest reads one request and returns its bytes.
func readRequest(in *bufio.Reader) ([]byte, error) {
	req, err := http.ReadRequest(in)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(req.Body, maxRequest+1))
	if err != nil {
		return nil, err
	}
	if len(body) > maxRequest {
		return nil, io.ErrShortBuffer
	}
	req.ContentLength, req.TransferEncoding = int64(len(body)), nil
	req.Body = http.NoBody
	if len(body) > 0 {
		req.Body = io.NopCloser(bytes.NewReader(body))
	}
	if _, named := req.Header["User-Agent"]; !named {
		// Otherwise Write would add a User-Agent.
		req.Header["User-Agent"] = []string{""}
	}
	var raw bytes.Buffer
	err = req.Write(&raw)
	return raw.Bytes(), err
}

func (p *Proxy) keepRequest(raw []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.kept) < p.keep {
		p.kept = append(p.kept, raw)
	}
}

// sendAgain sends raw over a connection of its own and reads the answer.
func (p *Proxy) sendAgain(raw []byte) ([]byte, error) {
	server, err := net.DialTimeout("tcp", p.to, dialTimeout)
	if err != nil {
		return nil, err
	}
	if !p.track(server) {
		return nil, net.ErrClosed
	}
	defer p.untrack(server)
	if err := server.SetDeadline(time.Now().Add(replayTimeout)); err != nil {
		return nil, err
	}
	if _, err := server.Write(raw); err != nil {
		return nil, err
	}
	answer, err := http.ReadResponse(bufio.NewReader(server), nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	return io.ReadAll(answer.Body)
}
