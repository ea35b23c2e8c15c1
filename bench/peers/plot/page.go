package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"os"
	"path/filepath"
	"strings"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"
	"gonum.org/v1/plot/vg/vgsvg"

	"github.com/anodekv/anode/bench/electrode"
)

const (
	width, height = 8 * vg.Inch, 3.3 * vg.Inch
	dotsPerInch   = 144
	pageFile      = "index.html"
)

// save writes the figure as an SVG and as a PNG.
func (f *figure) save(dir string) error {
	var svg, png bytes.Buffer
	vector := vgsvg.New(width, height)
	f.draw(vector)
	if _, err := vector.WriteTo(&svg); err != nil {
		return err
	}
	pixels := vgimg.NewWith(vgimg.UseWH(width, height), vgimg.UseDPI(dotsPerInch))
	f.draw(pixels)
	if _, err := (vgimg.PngCanvas{Canvas: pixels}).WriteTo(&png); err != nil {
		return err
	}
	// Machines without this font have one of the same width.
	text := bytes.ReplaceAll(svg.Bytes(), []byte("font-family:Liberation Sans"),
		[]byte("font-family:Liberation Sans,Arial,Helvetica,sans-serif"))
	f.SVG = template.HTML(text[bytes.Index(text, []byte("<svg")):]) //nolint:gosec // this program has made it
	if err := os.WriteFile(filepath.Join(dir, f.Name+".svg"), text, 0o644); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, f.Name+".png"), png.Bytes(), 0o644)
}

func (f *figure) draw(c vg.CanvasSizer) {
	tiles := draw.Tiles{Rows: 1, Cols: 2, PadX: vg.Points(18), PadTop: vg.Points(6),
		PadBottom: vg.Points(4), PadLeft: vg.Points(4), PadRight: vg.Points(10)}
	if f.plots[1] == nil {
		tiles.Cols = 1
	}
	for i, part := range f.plots[:tiles.Cols] {
		part.Draw(tiles.At(draw.New(c), i, 0))
	}
}

//go:embed page.html
var pageText string

var page = template.Must(template.New("").Funcs(template.FuncMap{
	"times":  func(x float64) string { return fmt.Sprintf("%.2f×", x) },
	"change": func(x float64) string { return strings.Replace(fmt.Sprintf("%+.0f %%", 100*(x-1)), "-", "−", 1) },
	"round":  func(x float64) string { return fmt.Sprintf("%.0f", x) },
}).Parse(pageText))

// writePage writes a page that needs no other file.
func writePage(dir string, runs []electrode.Run, all points, figures []figure) error {
	steal, failed, most := 0.0, int64(0), 0
	for _, p := range all {
		steal, failed, most = max(steal, p.Steal), failed+p.Failed, max(most, p.Runs)
	}
	var text bytes.Buffer
	err := page.Execute(&text,
		map[string]any{"First": &runs[0], "Figures": figures, "Points": all, "Gains": all.gains(),
			"Steal": steal, "Failed": failed, "Runs": most, "Count": len(runs)})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, pageFile), text.Bytes(), 0o644)
}
