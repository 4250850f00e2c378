//go:build scenarios

package browser

import (
	"bytes"
	"flag"
	"image"
	"image/color"
	"image/png"
	"os"
	"path/filepath"
	"testing"
)

var screenshots = flag.String("screenshots", "", "the folder for the pictures of the manual")

func TestScreenshots(t *testing.T) {
	if *screenshots == "" {
		t.Skip("this writes into the manual: make screenshots")
	}
	taken := t.TempDir()
	runScript(t, "screenshots.mjs", "OUT="+taken)
	files, err := os.ReadDir(taken)
	must(t, err)
	must(t, os.MkdirAll(*screenshots, 0o755))
	for _, f := range files {
		content, err := os.ReadFile(filepath.Join(taken, f.Name()))
		must(t, err)
		picture, err := png.Decode(bytes.NewReader(content))
		must(t, err)
		var small bytes.Buffer
		must(t, (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&small, reduceColors(picture)))
		must(t, os.WriteFile(filepath.Join(*screenshots, f.Name()), small.Bytes(), 0o644))
		t.Logf("%s: %d KiB", f.Name(), small.Len()>>10)
	}
}

// reduceColors makes the file small, because every `go install` downloads it. The palette takes, one by one,
// the color that it draws worst. The most frequent colors alone would turn a small green word gray.
func reduceColors(picture image.Image) *image.Paletted {
	box, counts := picture.Bounds(), map[color.Color]int{}
	at := func(i int) color.Color { return picture.At(i%box.Dx(), i/box.Dx()) }
	for i := range box.Dx() * box.Dy() {
		counts[at(i)]++
	}
	reduced, nearest := image.NewPaletted(box, color.Palette{at(0)}), map[color.Color]uint8{}
	for {
		var worst color.Color
		most := 0.0
		for c, count := range counts {
			i := int(nearest[c])
			if last := len(reduced.Palette) - 1; distance(c, reduced.Palette[last]) < distance(c, reduced.Palette[i]) {
				i = last
			}
			nearest[c] = uint8(i)
			if loss := float64(count) * distance(c, reduced.Palette[i]); loss > most {
				worst, most = c, loss
			}
		}
		if worst == nil || len(reduced.Palette) == 256 {
			break
		}
		reduced.Palette = append(reduced.Palette, worst)
	}
	for i := range reduced.Pix {
		reduced.Pix[i] = nearest[at(i)]
	}
	return reduced
}

func distance(a, b color.Color) float64 {
	r1, g1, b1, _ := a.RGBA()
	r2, g2, b2, _ := b.RGBA()
	square := func(x, y uint32) float64 { return (float64(x) - float64(y)) * (float64(x) - float64(y)) }
	return square(r1, r2) + square(g1, g2) + square(b1, b2)
}
