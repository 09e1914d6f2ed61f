package capacity

import (
	"errors"
	"fmt"
	"os"

	"github.com/go-analyze/charts"
)

// writePlot draws the peak memory and the start time against the number of objects.
func writePlot(path string, results []result) error {
	var labels []string
	var starts []float64
	peaks := map[string][]float64{}
	for _, r := range results {
		peaks[r.step] = append(peaks[r.step], float64(r.peakMiB))
		if r.step == "start" {
			labels, starts = append(labels, fmt.Sprint(float64(r.objects)/1e6)), append(starts, r.took.Seconds())
		}
	}
	memory := chart("Peak memory of all processes", "%.0f MiB", labels,
		peaks["filling"], peaks["64 uploads"], peaks["start"])
	memory.Legend.SeriesNames = []string{"filling", "64 uploads", "start"}
	memory.Legend.Offset = charts.OffsetStr{Left: charts.PositionRight}
	start := chart("Start with an empty page cache", "%.1f s", labels, starts)

	const width, height = 760, 300
	p := charts.NewPainter(charts.PainterOptions{OutputFormat: charts.ChartOutputSVG, Width: width, Height: 2 * height})
	top := p.Child(charts.PainterBoxOption(charts.NewBox(0, 0, width, height)))
	bottom := p.Child(charts.PainterBoxOption(charts.NewBox(0, height, width, 2*height)))
	if err := errors.Join(top.LineChart(memory), bottom.LineChart(start)); err != nil {
		return err
	}
	image, err := p.Bytes()
	if err != nil {
		return err
	}
	return os.WriteFile(path, image, 0o644)
}

func chart(title, format string, labels []string, lines ...[]float64) charts.LineChartOption {
	o := charts.NewLineChartOptionWithData(lines)
	o.Title.Text = title
	o.XAxis.Title, o.XAxis.Labels = "million objects", labels
	o.YAxis[0].Min = new(0.0)
	o.ValueFormatter = func(v float64) string { return fmt.Sprintf(format, v) }
	return o
}
