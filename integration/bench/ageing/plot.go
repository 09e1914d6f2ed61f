package ageing

import (
	"fmt"
	"os"

	"github.com/go-analyze/charts"
)

// writePlot draws the sizes, and below them the times.
func writePlot(path string, all []minute) error {
	const width, height = 760, 320
	lines := make([][]float64, 6)
	var labels []string
	for i, m := range all {
		labels = append(labels, fmt.Sprint(i+1, " min"))
		for j, v := range [...]float64{m.objects, m.memory, m.log, m.tables, m.latency, m.cpu} {
			lines[j] = append(lines[j], v)
		}
	}
	p := charts.NewPainter(charts.PainterOptions{OutputFormat: charts.ChartOutputSVG, Width: width, Height: 2 * height})
	for i, chart := range []struct {
		unit  string
		names []string
		lines [][]float64
	}{
		{"MiB", []string{"datanode", "memory", "om's log", "om's tables"}, lines[:4]},
		{"ms", []string{"latency of a PUT", "processor time of a step"}, lines[4:]},
	} {
		o := charts.NewLineChartOptionWithData(chart.lines)
		o.XAxis.Labels, o.Legend.SeriesNames, o.Symbol = labels, chart.names, charts.Symbol{Shape: charts.SymbolNone}
		o.XAxis.LabelCount, o.YAxis[0].Min = 7, new(0.0)
		o.ValueFormatter = func(v float64) string { return fmt.Sprintf("%.4g %s", v, chart.unit) }
		if err := p.Child(charts.PainterBoxOption(charts.NewBox(0, i*height, width, (i+1)*height))).LineChart(o); err != nil {
			return err
		}
	}
	image, err := p.Bytes()
	if err != nil {
		return err
	}
	return os.WriteFile(path, image, 0o644)
}
