package safety

import (
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// threeMachines has dn0 to dn5 with the shards of a container, and om0 to om2. Server i is on machine i%3.
func threeMachines() *Census {
	c := &Census{Data: []Group{{Need: 4, Wanted: 6}}, Metadata: Group{Need: 2, Wanted: 3}}
	for i := range 9 {
		s := Server{Condition: Good, BootID: fmt.Sprint("boot", i%3), Disks: []Disk{{fmt.Sprintf("/disk%d/data", i/3), uint64(1 + i/3)}}}
		group := &c.Metadata
		s.ID, s.Kind = fmt.Sprint("om", i%3), OM
		if i < 6 {
			s.ID, s.Kind, s.Machine, group = fmt.Sprint("dn", i), Datanode, fmt.Sprint("host", i%3), &c.Data[0]
		}
		s.Title, s.Names = s.ID, []string{s.ID}
		c.Servers, group.Copies = append(c.Servers, s), append(group.Copies, Copy{s.ID, Good})
	}
	return c
}

func TestSummaries(t *testing.T) {
	for want, change := range map[string]func(*Census){
		"Survives the loss of any 1 disk or 1 machine. The data alone would survive the loss of any 2 disks or 1 machine.": func(*Census) {},
		"Survives the loss of any 1 disk, 1 machine or 1 rack.": func(c *Census) {
			c.Data, c.Servers[0].Rack, c.Servers[1].Rack, c.Servers[2].Rack = nil, "a", "b", "c"
		},
		"Survives the loss of any 1 disk or 1 machine.": func(c *Census) { // the third machine may be in either rack
			c.Data, c.Servers[0].Rack, c.Servers[1].Rack = nil, "a", "b"
		},
		"Survives the loss of any 1 disk.": func(c *Census) { c.Data[0].Copies[0].Condition = Damaged },
		Unknown().Summary:                  func(c *Census) { c.Servers[0].Condition = Unconfirmed },
		"Not protected against a disk failure: the metadata has no redundancy left.": func(c *Census) { c.Data, c.Servers[6].Condition = nil, Gone },
		"Some data cannot be read.": func(c *Census) { c.Data[0].Copies = c.Data[0].Copies[:3] },
		"Not protected against a disk failure: objects have only one copy.": func(c *Census) {
			c.Data = append(c.Data, Group{GoodCopies([]string{"dn0"}), 1, 1})
		},
		"Not protected against a disk failure: objects have several copies on one disk.": func(c *Census) {
			c.Data, c.Servers[3].Disks = []Group{{GoodCopies([]string{"dn0", "dn3"}), 1, 2}}, c.Servers[0].Disks
		},
	} {
		c := threeMachines()
		change(c)
		if c.MayFail().Summary != want {
			t.Errorf("%q, want %q", c.MayFail().Summary, want)
		}
	}
}

// The number of machines is compared with the smallest of all sets of machines whose loss is fatal.
func TestToleranceIsExact(t *testing.T) {
	rng := rand.New(rand.NewPCG(testenv.Seed(t), 2))
	for range 2000 {
		c, good := &Census{Metadata: Group{Need: 1 + rng.IntN(4)}}, [6]int{}
		for i := range 1 + rng.IntN(10) {
			machine, condition := rng.IntN(len(good)), min(Good, Condition(rng.IntN(12)))
			c.Servers = append(c.Servers, Server{ID: fmt.Sprint(i), Machine: fmt.Sprint(machine), Condition: condition})
			c.Metadata.Copies = append(c.Metadata.Copies, Copy{fmt.Sprint(i), Good})
			if condition == Good {
				good[machine]++
			}
		}
		fatal := len(good)
		for lost := range uint(1 << len(good)) {
			left := 0
			for machine, n := range good {
				left += n * int(^lost>>machine&1)
			}
			if left < c.Metadata.Need {
				fatal = min(fatal, bits.OnesCount(lost))
			}
		}
		if got := int(c.MayFail().Store.Machines); got != max(fatal-1, 0) {
			t.Fatalf("%d machines may fail, but the smallest fatal loss is %d: %+v", got, fatal, c)
		}
	}
}

// wantAnswers takes the expected result and servers, by the names in the question.
func wantAnswers(t *testing.T, c *Census, answers map[string]string) {
	t.Helper()
	for names, want := range answers {
		a, err := c.MayStop(strings.Fields(names))
		got := fmt.Sprint(a.GetOk(), a.GetServers())
		if errors.Is(err, ozerr.InvalidArgument) {
			got = "unknown"
		}
		if got != want {
			t.Errorf("%q: %s, want %s; %v", names, got, want, a.GetReasons())
		}
	}
}

func TestMayStop(t *testing.T) {
	c := threeMachines()
	wantAnswers(t, c, map[string]string{
		"dn0 dn1 om2": "true [dn0 dn1 om2]", "dn0 dn1 dn2": "false [dn0 dn1 dn2]", "om0 om1": "false [om0 om1]",
		"HOST0": "true [dn0 dn3 om0]", "host0 dn1": "false [dn0 dn1 dn3 om0]",
		"host1:/disk1/": "true [dn4]", "host1:/disk2": "true [om1]", "/disk0": "false [dn0 dn1 dn2]",
		"": "unknown", "dn0 dn9": "unknown", "/disk": "unknown", ":/disk0": "unknown",
	})
	c.Servers[6].Disks[0].Device = 1
	wantAnswers(t, c, map[string]string{"dn0:/disk0": "true [dn0 om0]"})
	c.Servers[3].Machine = "another container"
	wantAnswers(t, c, map[string]string{"host0": "true [dn0]"})
	c.Servers[0].Condition, c.Servers[6].Condition = Unconfirmed, Gone
	wantAnswers(t, c, map[string]string{"dn0 dn1 om0": "true [dn0 dn1 om0]", "dn1 dn2": "false [dn1 dn2]", "om1": "false [om1]"})
	c.Data = append(c.Data, Group{[]Copy{{"dn5", Damaged}}, 1, 1})
	wantAnswers(t, c, map[string]string{"dn5": "false [dn5]", "dn0": "false [dn0]", "dn1": "true [dn1]"})
}

func TestSeveralDisks(t *testing.T) {
	c, set := threeMachines(), DiskSet{JournalCopies: 3}
	c.Data, c.Metadata = nil, Group{GoodCopies([]string{"om0"}), 1, 1}
	for i := range 6 {
		set.Members = append(set.Members, MemberDisk{ID: fmt.Sprint("id", i), Path: fmt.Sprint("/", i),
			Datanodes: []string{fmt.Sprint("dn", i)}, Works: i > 0, Votes: true, Journal: i < 3})
	}
	c.UseDisks(set)
	result := c.MayFail()
	if result.Store.Disks != 1 {
		t.Errorf("%d disks may fail, want 1", result.Store.Disks)
	}
	if !result.ShortMetadata {
		t.Errorf("got %v, want the metadata to lack a copy", result)
	}
	if result.Unknown {
		t.Errorf("got %v, want a known result", result)
	}
	wantAnswers(t, c, map[string]string{"/1 id3": "true [disk /1 disk /3]", "/1 /2": "false [disk /1 disk /2]",
		"/3 /4 /5": "false [disk /3 disk /4 disk /5]", "om0": "false [om0]"})
}

func TestGatewayThatHasJustStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Gateways
		g.Announce(&ompb.AnnounceGateway{Name: "stopped:1"})
		time.AfterFunc(2*time.Second, func() { g.Announce(&ompb.AnnounceGateway{Name: "running:1", BootId: "boot0"}) })
		c := threeMachines()
		c.AddGateways(g.Await(t.Context(), time.Now()))
		wantAnswers(t, c, map[string]string{"stopped": "true [gateway stopped:1]", "running:1": "false [gateway running:1]",
			"host0": "false [dn0 dn3 om0 gateway running:1]"})
	})
}

func TestVirtualMachineFailsWithItsHost(t *testing.T) {
	c := threeMachines()
	c.Servers[6].BootID, c.Servers[6].Names = "host", []string{"big"}
	c.Servers[7].BootID, c.Servers[7].Machine = "guest", "big"
	c.Data = nil
	if c.MayFail().Summary != "Survives the loss of any 1 disk." {
		t.Error(c.MayFail().Summary)
	}
}

func TestGatewaysThatAreNeeded(t *testing.T) {
	var g Gateways
	g.Announce(&ompb.AnnounceGateway{Name: "a:1", Machine: "host0", BootId: "guest a"})
	g.Announce(&ompb.AnnounceGateway{Name: "b:1", Machine: "host0", BootId: "guest b"})
	mayStop := func(name string, more ...Server) bool {
		c := threeMachines()
		c.Servers = append(c.Servers, more...)
		gateways, _ := g.asServers(time.Time{})
		c.AddGateways(gateways)
		answer, err := c.MayStop([]string{name})
		return err == nil && answer.Ok
	}
	if !mayStop("a:1") {
		t.Error("the stop of one of two gateways is refused, want it allowed")
	}
	if mayStop("host0") {
		t.Error("the stop of the machine with both gateways is allowed, want it refused")
	}
	if mayStop("a:1", Server{ID: "backup", Kind: Backup, Condition: Good}) {
		t.Error("a gateway may stop during a restore")
	}
	g.Announce(&ompb.AnnounceGateway{Name: "c:1", EncryptionKeys: []string{"k1:1", "retired:0"}})
	g.Announce(&ompb.AnnounceGateway{Name: "d:1", EncryptionKeys: []string{"k2:2", "k1:1"}})
	if !mayStop("c:1") {
		t.Error("the stop of a gateway whose new objects another can read is refused, want it allowed")
	}
	if mayStop("d:1") {
		t.Error("the stop of the only gateway with the key k2 is allowed, want it refused")
	}
}

func TestLastGatewayThatCanUseAKeyIsNeeded(t *testing.T) {
	var g Gateways
	g.Announce(&ompb.AnnounceGateway{Name: "a:1", FailingKeys: []string{"lost"}})
	g.Announce(&ompb.AnnounceGateway{Name: "b:1", FailingKeys: []string{"lost", "main"}})
	c := threeMachines()
	gateways, _ := g.asServers(time.Time{})
	c.AddGateways(gateways)
	for name, want := range map[string]bool{"a:1": false, "b:1": true} {
		if answer, err := c.MayStop([]string{name}); err != nil {
			t.Errorf("%v: %v", name, err)
		} else if answer.Ok != want {
			t.Errorf("%v: may stop: got %v, want %v: %v", name, answer.Ok, want, answer)
		}
	}
}

func TestGatewaysWithTheSamePortOnOneHostAreToldApart(t *testing.T) {
	var g Gateways
	g.Announce(&ompb.AnnounceGateway{Name: "a:1", Ip: "10.0.0.1"})
	g.Announce(&ompb.AnnounceGateway{Name: "a:1", Ip: "10.0.0.2"})
	if gateways, _ := g.asServers(time.Time{}); len(gateways) != 2 {
		t.Errorf("the gateways are %v", gateways)
	}
}

// Two datanodes take a write if the others are stopped, but not while a full one runs.
func TestFullDatanodeRaisesTheNeedOfWrites(t *testing.T) {
	c := threeMachines()
	c.Services = []Service{{Group: Group{GoodCopies([]string{"dn0", "dn1", "dn2"}), 2, 3},
		Full: []Copy{{Server: "dn3"}}, Outage: "Uploads would fail."}}
	for names, want := range map[string]bool{"dn0": false, "dn3": true, "dn0 dn3": true, "dn0 dn1": false} {
		if answer, err := c.MayStop(strings.Fields(names)); err != nil {
			t.Errorf("%v: %v", names, err)
		} else if answer.Ok != want {
			t.Errorf("%v: may stop: got %v, want %v: %v", names, answer.Ok, want, answer)
		}
	}
}

func TestMayStopSaysWhatStillFits(t *testing.T) {
	for left, wantOK := range map[uint64]bool{0: false, 17 << 20: true} {
		c := &Census{Servers: []Server{{ID: "a", Kind: Datanode, Names: []string{"a"}, Condition: Good}}}
		c.UsableWithout = func(ids ...string) uint64 {
			if len(ids) == 0 {
				return 1 << 30
			}
			return left
		}
		answer, err := c.MayStop([]string{"a"})
		if err != nil {
			t.Fatal(err)
		}
		if answer.Ok != wantOK {
			t.Errorf("with %d bytes left, ok is %t, want %t", left, answer.Ok, wantOK)
		}
		if got := answer.GetUsableBytes(); got != left {
			t.Errorf("got %d usable bytes, want %d", got, left)
		}
	}
}

func TestWritesAcrossMachinesNeedTwoWithSpace(t *testing.T) {
	c := threeMachines()
	c.Services = []Service{{Group: Group{GoodCopies([]string{"dn0", "dn3", "dn1", "dn4"}), 2, 2},
		AcrossMachines: true, Outage: "Uploads would fail."}}
	for names, want := range map[string]bool{"dn0": true, "host0": false, "host2": true} {
		if answer, err := c.MayStop(strings.Fields(names)); err != nil {
			t.Errorf("%v: %v", names, err)
		} else if answer.Ok != want {
			t.Errorf("%v: may stop: got %v, want %v: %v", names, answer.Ok, want, answer)
		}
	}
}

func TestSummarySaysWhetherOneLossStopsUploads(t *testing.T) {
	for withSpace, want := range map[string]string{
		"dn0 dn1": "1 disk can stop uploads.", "dn0 dn3 dn1 dn4": "1 machine can stop uploads.", "dn0 dn1 dn2": "",
	} {
		c := threeMachines()
		c.Services = []Service{{Group: Group{GoodCopies(strings.Fields(withSpace)), 2, 2}, AcrossMachines: true}}
		summary := c.MayFail().Summary
		_, got, _ := strings.Cut(summary, " The loss of ")
		if got != want {
			t.Errorf("with space on %s: %s", withSpace, summary)
		}
	}
}

func TestDiskWithTheBackupIsNeededDuringARestore(t *testing.T) {
	c := threeMachines()
	c.Data = append(c.Data, Group{GoodCopies([]string{"backup"}), 1, 1})
	c.Servers = append(c.Servers, Server{ID: "backup", Title: "backup", Kind: Backup})
	wantAnswers(t, c, map[string]string{"dn3": "false [dn3 backup]"})
	backup := &c.Servers[len(c.Servers)-1]
	backup.Condition, backup.BootID, backup.Disks = Good, "boot0", []Disk{{"/link/repository", 1}}
	wantAnswers(t, c, map[string]string{"host0:/disk0": "false [dn0 backup]", "dn0": "false [dn0 backup]",
		"/link": "false [dn0 backup]", "dn3": "true [dn3]", "host1:/disk0": "true [dn1]"})
}
