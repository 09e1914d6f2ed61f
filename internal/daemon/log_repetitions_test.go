package daemon

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
)

// summaries is a log that passes on the disk and the count of each line.
type summaries chan string

func (s summaries) Write(line []byte) (int, error) {
	var fields struct {
		Disk     string
		Repeated int
	}
	err := json.Unmarshal(line, &fields)
	s <- fmt.Sprint(fields.Disk, fields.Repeated)
	return len(line), err
}

func TestRepetitionsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := make(summaries, 1000)
		log := NewLogger(lines, "test", zerolog.InfoLevel)
		fail := func(disk string, times int) {
			for i := range times {
				log.Warn().Str("disk", disk).Int("container", i).Err(fmt.Errorf("block %d", i)).Msg("order failed")
			}
		}
		fail("a", 100)
		fail("b", 1)
		time.Sleep(2 * time.Minute)
		fail("a", 50)
		time.Sleep(2 * time.Hour)
		fail("a", 1)
		for range 2 {
			log.Warn().Str("problem", "disks-lost").Str("disk", "c").Msg("problem began")
			log.Info().Str("disk", "d").Msg("audit")
		}
		var got []string
		for len(lines) > 0 {
			got = append(got, <-lines)
		}
		if want := []string{"a0", "b0", "a99", "a50", "a0", "c0", "d0", "c0", "d0"}; !slices.Equal(got, want) {
			t.Errorf("got the lines %v, want %v", got, want)
		}
	})
}
