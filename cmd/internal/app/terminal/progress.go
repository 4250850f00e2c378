package terminal

import (
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/ashlar/ashlar/internal/text"
	"golang.org/x/term"
)

// Progress shows a bar that counts bytes. It does nothing if there is no terminal. It is
// safe for concurrent use.
type Progress struct {
	// screen is nil if nothing is shown.
	screen *Screen
	label  string

	mu    sync.Mutex
	total int64
	ended bool
	// counted is true while a file count, as from ShowCompared, is on the screen.
	counted bool
	all     *mpb.Progress
	bar     *mpb.Bar
}

// ShowProgress shows a bar for total bytes. If total is 0, the bar appears at the first
// call of AddTotal.
func (s *Screen) ShowProgress(label string, total int64) *Progress {
	if !s.Live || s.JSON {
		return &Progress{}
	}
	p := &Progress{screen: s, label: text.SafeName(label)}
	p.AddTotal(total)
	return p
}

// ShowStream shows how many bytes are done, when the total is not known.
func (s *Screen) ShowStream(label string) *Progress {
	if !s.Live || s.JSON {
		return &Progress{}
	}
	p := &Progress{screen: s, label: text.SafeName(label)}
	p.startBar(mpb.NopStyle(), decor.CurrentKibiByte("% .1f"), decor.Name("  "), speedDecorator())
	return p
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

func speedDecorator() decor.Decorator { return decor.AverageSpeed(decor.SizeB1024(0), "% .1f") }

func (p *Progress) startBar(style mpb.BarFillerBuilder, decorators ...decor.Decorator) {
	p.all = mpb.New(mpb.WithOutput(p.screen.Err), mpb.WithWidth(40), mpb.WithAutoRefresh())
	p.bar = p.all.New(0, style, mpb.PrependDecorators(decor.Name(p.label+" ")), mpb.AppendDecorators(decorators...), mpb.BarRemoveOnComplete())
}

// IsShown reports whether the bar is visible. If not, the caller need not find out the
// total.
func (p *Progress) IsShown() bool { return p.screen != nil }

// AddTotal raises the total by n bytes.
func (p *Progress) AddTotal(n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.screen == nil || p.ended || n <= 0 {
		return
	}
	if p.bar == nil {
		p.clearCompared()
		p.startBar(mpb.BarStyle(), decor.CountersKibiByte("% .1f / % .1f"), decor.Name("  "), speedDecorator(),
			decor.Name("  "), decor.AverageETA(decor.ET_STYLE_GO), decor.Name(" left"))
	}
	p.total += n
	p.bar.SetTotal(p.total, false)
}

// ShowCompared shows how many files were compared so far, as long as there is no bar.
func (p *Progress) ShowCompared(files int64) { p.showCount(files, "compared") }

// ShowDeleted removes the bar, and shows how many files were deleted so far.
func (p *Progress) ShowDeleted(files int64) {
	p.mu.Lock()
	p.removeBar()
	p.mu.Unlock()
	p.showCount(files, "deleted")
}

func (p *Progress) removeBar() {
	if p.bar != nil {
		p.bar.Abort(true)
		p.all.Wait()
		p.bar = nil
	}
}

func (p *Progress) showCount(files int64, what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.screen != nil && p.bar == nil && !p.ended {
		p.screen.writeInPlace(fmt.Sprintf("\r\x1b[K%s: %d %s", p.label, files, what))
		p.counted = true
	}
}

func (p *Progress) clearCompared() {
	if p.counted {
		p.screen.writeInPlace("\r\x1b[K")
		p.counted = false
	}
}

// Add counts n bytes done.
func (p *Progress) Add(n int64) {
	if p.screen == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bar != nil {
		p.bar.IncrInt64(n)
	}
}

// CountPart returns a function that receives how many bytes of one part are done. If the
// part starts again, its bytes count only once.
func (p *Progress) CountPart() func(done int64) {
	seen := int64(0)
	return func(done int64) {
		if done > seen {
			p.Add(done - seen)
			seen = done
		}
	}
}

// Notef prints a message above the bar, like Screen.Notef.
func (p *Progress) Notef(s *Screen, format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clearCompared()
	if p.bar == nil || p.ended {
		s.Notef(format, args...)
		return
	}
	fmt.Fprintln(p.all, escape(formatNote(format, args), "\n"))
}

// Done removes the bar.
func (p *Progress) Done() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clearCompared()
	p.removeBar()
	p.ended = true
}

// CountReads returns a reader that counts the bytes read from r.
func (p *Progress) CountReads(r io.Reader) io.Reader {
	if p.screen == nil {
		return r
	}
	return &countingReader{r, p}
}

// CountWrites returns a writer that counts the bytes written to w.
func (p *Progress) CountWrites(w io.Writer) io.Writer {
	if p.screen == nil {
		return w
	}
	return &countingWriter{w, p}
}

type countingReader struct {
	r io.Reader
	p *Progress
}

func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.p.Add(int64(n))
	return n, err
}

type countingWriter struct {
	w io.Writer
	p *Progress
}

func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.p.Add(int64(n))
	return n, err
}
