package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/bench"
)

// assigned is the response of a SeaweedFS master that assigns an id to a new file.
type assigned struct {
	ID    string `json:"fid"`
	URL   string `json:"url"`
	Error string `json:"error"`
}

// weed speaks HTTP with SeaweedFS.
type weed struct {
	master string
	http   *http.Client
}

// newHTTP returns a client that keeps the connections of all workers.
func newHTTP() *http.Client {
	return &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1 << 10, DisableCompression: true}}
}

// measureStore measures put and get.
func (m *measurement) measureStore(ctx context.Context, s *weed) error {
	sizes, err := parseNumbers(m.sizes)
	if err != nil {
		return err
	}
	workers, err := parseNumbers(m.concurrency)
	if err != nil {
		return err
	}
	salt := uint64(0)
	for _, size := range sizes {
		for _, concurrency := range workers {
			salt++
			if err := m.measureFiles(ctx, s, concurrency, &bench.Content{Seed: m.seed, Size: size, Salt: salt}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *measurement) measureFiles(ctx context.Context, s *weed, concurrency int, c *bench.Content) error {
	c.Prepare()
	buffers := make([][]byte, concurrency)
	for i := range buffers {
		buffers[i] = make([]byte, c.Size)
	}
	var err error
	if m.only != bench.OpGet {
		err = m.drive(ctx, bench.Work{Name: bench.OpPut, Size: c.Size, Concurrency: concurrency, Do: func(ctx context.Context, worker, n int) error {
			c.Fill(buffers[worker], worker, n)
			_, err := s.put(ctx, buffers[worker])
			return err
		}})
	}
	if err != nil || m.only == bench.OpPut {
		return err
	}
	files := make([]string, bench.WorkingSet)
	for i := range files {
		c.Fill(buffers[0], concurrency, i)
		if files[i], err = s.put(ctx, buffers[0]); err != nil {
			return err
		}
	}
	return m.drive(ctx, bench.Work{Name: bench.OpGet, Size: c.Size, Concurrency: concurrency, Do: func(ctx context.Context, worker, n int) error {
		return s.get(ctx, files[(worker*7+n)%bench.WorkingSet], c.Size)
	}})
}

// put stores b as a new file with three copies and returns its address.
func (w *weed) put(ctx context.Context, b []byte) (string, error) {
	body, err := w.do(ctx, http.MethodGet, "http://"+w.master+"/dir/assign?replication=002", nil)
	if err != nil {
		return "", err
	}
	var a assigned
	if err := json.Unmarshal(body, &a); err != nil {
		return "", fmt.Errorf("assign: %w", err)
	}
	if a.Error != "" {
		return "", fmt.Errorf("assign: %s", a.Error)
	}
	address := "http://" + a.URL + "/" + a.ID
	_, err = w.do(ctx, http.MethodPut, address+"?fsync=true", b)
	return address, err
}

// get reads a whole file.
func (w *weed) get(ctx context.Context, address string, size int) error {
	b, err := w.do(ctx, http.MethodGet, address, nil)
	if err == nil && len(b) != size {
		err = fmt.Errorf("%s has %d bytes, not %d", address, len(b), size)
	}
	return err
}

func (w *weed) do(ctx context.Context, method, url string, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := w.http.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	b := bytes.Buffer{}
	if response.ContentLength > 0 {
		b.Grow(int(response.ContentLength) + bytes.MinRead)
	}
	if _, err := io.Copy(&b, response.Body); err != nil {
		return nil, err
	}
	if response.StatusCode >= 300 {
		return nil, fmt.Errorf("%s %s: %s: %s", method, url, response.Status, strings.TrimSpace(b.String()))
	}
	return b.Bytes(), nil
}
