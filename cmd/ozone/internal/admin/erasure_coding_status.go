package admin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// encodingJSON says how the data are stored, in the status and in the report about containers.
type encodingJSON struct {
	DefaultScheme string                `json:"defaultScheme"`
	AutoScheme    string                `json:"autoScheme"`
	Replicated    storedJSON            `json:"replicated"`
	Waiting       storedJSON            `json:"waiting"`
	Encoded       storedJSON            `json:"encoded"`
	Degraded      storedJSON            `json:"degraded"`
	SavedBytes    uint64                `json:"savedBytes"`
	WaitingFor    map[string]uint64     `json:"waitingFor,omitempty"`
	ByScheme      map[string]storedJSON `json:"byScheme,omitempty"`
}

type storedJSON struct {
	Containers uint64 `json:"containers"`
	Bytes      uint64 `json:"bytes"`
	DiskBytes  uint64 `json:"diskBytes"`
}

// encodingJSONOf returns the report about erasure coding for --json. It returns nil if om is too old to send that
// report, which an empty DefaultScheme shows.
func encodingJSONOf(r client.EncodingReport) *encodingJSON {
	if r.DefaultScheme == "" {
		return nil
	}
	j := &encodingJSON{r.DefaultScheme, r.AutoScheme, storedJSON(r.Replicated), storedJSON(r.Waiting),
		storedJSON(r.Encoded), storedJSON(r.Degraded), r.SavedBytes, r.WaitingFor, map[string]storedJSON{}}
	for name, s := range r.ByScheme {
		j.ByScheme[name] = storedJSON(s)
	}
	return j
}

// encodingSummary returns the lines of the status, none if erasure coding is not used.
func encodingSummary(r client.EncodingReport) string {
	if !r.InUse() {
		return ""
	}
	var amounts []string
	for _, a := range amountsOf(r) {
		if a.Containers > 0 {
			amounts = append(amounts, humanize.IBytes(a.Bytes)+" "+a.name)
		}
	}
	text := "Data       " + strings.Join(amounts, ", ") + "\n"
	if schemes := slices.Sorted(maps.Keys(r.ByScheme)); len(schemes) > 0 {
		text += fmt.Sprintf("           erasure coding (%s) saves %s\n", strings.Join(schemes, ", "),
			humanize.IBytes(r.SavedBytes))
	}
	return text
}

// encodingDetails returns the section of the report about containers, "" if om is too old to report it.
func encodingDetails(r client.EncodingReport) string {
	if r.DefaultScheme == "" {
		return ""
	}
	var b strings.Builder
	b.WriteString(heading("Erasure Coding Summary"))
	for _, a := range amountsOf(r) {
		fmt.Fprintf(&b, "%s: %s\n", strings.ToUpper(a.name), describeStored(a.Stored))
	}
	for _, name := range slices.Sorted(maps.Keys(r.ByScheme)) {
		fmt.Fprintf(&b, "With %s: %s\n", name, describeStored(r.ByScheme[name]))
	}
	for _, reason := range slices.Sorted(maps.Keys(r.WaitingFor)) {
		fmt.Fprintf(&b, "Waiting %s: %d\n", describeWait(reason), r.WaitingFor[reason])
	}
	fmt.Fprintf(&b, "Saved: %s\nDefault scheme: %s (auto stands for %s)\n",
		humanize.IBytes(r.SavedBytes), r.DefaultScheme, r.AutoScheme)
	return b.String()
}

type amount struct {
	name string
	client.Stored
}

func amountsOf(r client.EncodingReport) []amount {
	return []amount{
		{"replicated", r.Replicated}, {"waiting", r.Waiting}, {"encoded", r.Encoded}, {"degraded", r.Degraded},
	}
}

func describeStored(s client.Stored) string {
	if s.Containers == 0 {
		return "0"
	}
	return fmt.Sprintf("%s, %s in %s of disk space", english.Plural(int(s.Containers), "container", ""),
		humanize.IBytes(s.Bytes), humanize.IBytes(s.DiskBytes))
}

// describeWait explains a reason why a container is not converted yet.
func describeWait(reason string) string {
	return cmp.Or(map[string]string{
		"close":     "until full or closed",
		"datanodes": "for more healthy datanodes with space",
		"turn":      "for the conversion",
	}[reason], "for "+reason)
}
