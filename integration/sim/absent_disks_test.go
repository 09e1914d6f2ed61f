package sim

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// Random stores have as much history as their budget allows. A disk or a machine leaves and returns.
func TestAbsencesEvictOnlyForAWaitingWriter(t *testing.T) {
	testenv.Long(t)
	const size = 512 << 10
	body := strings.Repeat("x", size)
	for i, layout := range [][]int{{4}, {1, 1, 1, 1}} {
		t.Run(fmt.Sprint(layout), func(t *testing.T) {
			random := rand.New(rand.NewPCG(testenv.Seed(t), uint64(i)))
			withMachines(t, nil, func(a *assembly) {
				for n, disks := range layout {
					for range disks {
						a.addDisks(fmt.Sprint("node", n+1), 1, int64(24+random.IntN(12))<<20)
					}
				}
				folder := a.machines["node1"].folders[random.IntN(layout[0])]
				leave := func() { a.cutPower("node1"); a.unmount(folder); a.switchAllOn() }
				comeBack := func() { a.mount(folder) }
				if len(layout) > 1 {
					a.shareLine()
					leave = func() { a.cutPower("node4"); a.useMachine("node1") }
					comeBack = func() { a.switchOnMachines("node4") }
				}
				a.moveIn()
				a.ok(a.root, "DELETE /bucket/0", "") // so that the later versions are no originals
				objects := int(a.status().RoomBytes / size * 6 / 10)
				for n := range objects {
					a.ok(a.root, fmt.Sprint("PUT /bucket/dump-", n), body)
					time.Sleep(2 * time.Second)
					a.ok(a.root, fmt.Sprint("DELETE /bucket/dump-", n), "")
				}
				time.Sleep(20 * time.Second)
				before := a.status().PastBytes
				if before < 4*size {
					a.violation("the history has only %d bytes", before)
				}

				leave()
				time.Sleep(time.Duration(150+random.IntN(100)) * time.Second)
				comeBack()
				time.Sleep(time.Minute)
				if after := a.status().PastBytes; after != before {
					a.violation("the history went from %d to %d bytes", before, after)
				}

				leave()
				time.Sleep(150 * time.Second)
				for n, status := 0, http.StatusOK; status == http.StatusOK; n++ {
					status, _ = a.do(a.root, fmt.Sprint("PUT /bucket/new-", n), body)
					time.Sleep(time.Second)
				}
				if after := a.status().PastBytes; after > before/2 {
					a.violation("a writer was refused beside %d bytes of history", after)
				}
			})
		})
	}
}
