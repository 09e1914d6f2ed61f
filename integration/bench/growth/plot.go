package growth

import (
	"fmt"
	"os"

	"github.com/dustin/go-humanize"
	"github.com/go-analyze/charts"
)

// writePlot draws the processor time of each request.
func writePlot(path string, sizes []size) error {
	lines := make([][]float64, 3)
	var labels []string
	for _, s := range sizes {
		labels = append(labels, humanize.Comma(int64(s.keys))+" keys")
		for i, cpu := range [...]float64{s.put.cpu, s.get.cpu, s.list.cpu * 100 / pageKeys} {
			lines[i] = append(lines[i], cpu)
		}
	}
	o := charts.NewLineChartOptionWithData(lines)
	o.Title.Text = "Processor time of a request"
	o.XAxis.Labels = labels
	o.YAxis[0].Min = new(0.0)
	o.ValueFormatter = func(v float64) string { return fmt.Sprintf("%.0f µs", v) }
	o.Legend.SeriesNames = []string{"PUT 4 KiB", "GET", "LIST 100 keys"}
	o.Legend.Offset = charts.OffsetStr{Left: charts.PositionRight, Top: charts.PositionBottom}
	p := charts.NewPainter(charts.PainterOptions{OutputFormat: charts.ChartOutputSVG, Width: 760, Height: 380})
	if err := p.LineChart(o); err != nil {
		return err
	}
	image, err := p.Bytes()
	if err != nil {
		return err
	}
	return os.WriteFile(path, image, 0o644)
}
