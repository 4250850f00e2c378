package overview

import (
	"context"
	"encoding/json"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
)

const (
	// The stored bytes are sampled every spaceEvery, and the forecast uses the samples of the last spaceWindow.
	spaceEvery, spaceWindow = time.Hour, 7 * 24 * time.Hour
	// noteTimeout bounds the request for one sample.
	noteTimeout = 10 * time.Second
	// fileTimeout bounds the wait for the file of the samples, whose disk may hang.
	fileTimeout = 5 * time.Second
)

// History keeps statistics that the cluster does not store: recent traffic, and the growth of the stored bytes. It is
// safe for concurrent use. The traffic covers only this process's gateway, because the cost of every machine scraping
// all others would be quadratic.
type History struct {
	traffic *Traffic
	file    string
	disk    hung.Guard

	mu    sync.Mutex
	space []spaceNote
}

// spaceNote is one sample of the stored bytes, counting all copies.
type spaceNote struct {
	Unix  int64  `json:"unix"`
	Bytes uint64 `json:"bytes"`
}

// NewHistory loads the samples in file, unless that is "". If they are damaged, the forecast starts over.
func NewHistory(file string, traffic *Traffic) *History {
	h := &History{traffic: traffic, file: file}
	text, err := hung.Call(&h.disk, fileTimeout, func() ([]byte, error) { return os.ReadFile(file) })
	if err != nil || json.Unmarshal(text, &h.space) != nil {
		h.space = nil
	}
	return h
}

// NoteSpace samples the stored bytes if a sample is due.
func (h *History) NoteSpace(ctx context.Context, c *client.Client, now time.Time) error {
	notes := h.listNotes(now)
	if len(notes) > 0 && now.Sub(time.Unix(notes[len(notes)-1].Unix, 0)) < spaceEvery {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	status, err := c.Status(ctx, client.WithLevel(client.Stale))
	if err != nil {
		return err
	}
	notes = append(notes, spaceNote{now.Unix(), status.GetCounters().GetCopiesStoredBytes()})
	h.mu.Lock()
	h.space = notes
	h.mu.Unlock()
	text, err := json.Marshal(notes)
	if err != nil || h.file == "" {
		return err
	}
	return h.disk.Do(fileTimeout, func() error { return durablefile.Replace(h.file, text) })
}

// listNotes returns the samples, except those that are too old or from before the clock was set back.
func (h *History) listNotes(now time.Time) []spaceNote {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(h.space), func(n spaceNote) bool { return n.Unix > now.Unix() || n.Unix < now.Add(-spaceWindow).Unix() })
}

// forecast says when the disks will be full.
type forecast struct {
	// Span is the period that the forecast is based on. It is 0 if that is too short for a forecast.
	Span time.Duration
	// PerDay is the daily growth in bytes. Days is 0 unless PerDay is positive.
	PerDay, Days float64
}

// predict fits a line to the samples and the current stored bytes, by least squares.
func (h *History) predict(stored, free uint64, now time.Time) (f forecast) {
	notes := append(h.listNotes(now), spaceNote{now.Unix(), stored})
	span := now.Sub(time.Unix(notes[0].Unix, 0))
	if span < spaceEvery {
		return f
	}
	var n, x, y, xx, xy float64
	for _, note := range notes {
		days, bytes := float64(note.Unix-now.Unix())/86400, float64(note.Bytes)-float64(stored)
		n, x, y, xx, xy = n+1, x+days, y+bytes, xx+days*days, xy+days*bytes
	}
	if f.Span, f.PerDay = span, (n*xy-x*y)/(n*xx-x*x); f.PerDay >= 1 {
		f.Days = max(1, math.Floor(float64(free)/f.PerDay))
	}
	return f
}
