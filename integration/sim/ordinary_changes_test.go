package sim

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/certs"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

func TestMirrorGetsTwoNewDisks(t *testing.T) {
	testenv.Long(t)
	withOperator(t, []int{2}, func(o *careless) {
		m := o.machines["node1"]
		old, fresh := m.folders, []string{o.newFolderOn(m), o.newFolderOn(m)}
		o.insertNewDisk(fresh[0])
		o.insertNewDisk(fresh[1])
		o.must(o.changeDisks(m.name, fresh[0], old[0]))
		refusal := fmt.Sprint(o.changeDisks(m.name, fresh[1], old[1]))
		_, advised, _ := strings.Cut(refusal, "Restart the server with the folders")
		if !strings.HasSuffix(advised, "then repeat the command") {
			o.t.Fatal(refusal)
		}
		o.whileOff(m.name, func() { m.folders = o.pathsIn(message{text: advised}) })
		o.switchAllOn()
		o.must(o.changeDisks(m.name, fresh[1], old[1]))
		o.putRight()
		o.whileOff(m.name, func() {
			o.unmount(old[0])
			o.unmount(old[1])
			m.folders = fresh
		})
		o.putRight()
	})
}

// The steps are those of docs/tutorials/cluster.md.
func TestMachineWithMetadataIsReplacedUnderAnotherName(t *testing.T) {
	testenv.Long(t)
	withOperator(t, []int{1, 1, 1}, func(o *careless) {
		old := o.machines["node3"]
		o.cutPower(old.name)
		delete(o.machines, old.name)
		o.stopAll()
		o.addDisks("node4", 1, carelessCapacity)
		o.must(os.WriteFile(filepath.Join(o.machines["node4"].folders[0], "new"), nil, 0o600))
		o.shareLine()
		o.switchAllOn()
		o.must(o.setStateOf(old.name, ompb.Decommissioning))
		o.runBriefly(old, func() { o.violation("the replaced machine serves") })
		o.putRight()
		o.cutPower("node1")
		o.useMachine("node4")
		o.wantAllObjects()
		o.write()
	})
}

func TestLateSSDIsWaitedFor(t *testing.T) {
	testenv.Long(t)
	for late, disks := range map[time.Duration][]int{10 * time.Second: {2}, time.Minute: {1, 1, 1}} {
		t.Run(fmt.Sprint(len(disks), " machines"), func(t *testing.T) {
			withMachines(t, disks, func(a *assembly) {
				a.moveInWithSSDs()
				a.cutPower(a.machineNames()...)
				for _, m := range a.machines {
					a.unmount(m.ssd)
				}
				a.start(a.machineNames()...)
				time.Sleep(late)
				for _, m := range a.machines {
					a.mount(m.ssd)
				}
				a.switchAllOn()
				a.wantAllObjects()
				a.await("the oms use the SSDs", time.Minute, a.checkOMsOnSSDs)
			})
		})
	}
}

func (a *assembly) addSSDs() {
	for _, m := range a.machines {
		m.ssd = filepath.Join(a.cluster.root, m.name, "ssd")
		a.insertEmptyDisk(m.ssd, 1<<30)
	}
}

func (a *assembly) moveInWithSSDs() {
	a.addSSDs()
	a.moveIn()
	a.await("the oms use the SSDs", time.Minute, a.checkOMsOnSSDs)
	time.Sleep(20 * time.Second) // the founder deletes its first directory
}

func (a *assembly) checkOMsOnSSDs() error {
	for name, m := range a.machines {
		if dir := a.running[name].boot.om.Load().dir; filepath.Dir(dir) != m.ssd {
			return fmt.Errorf("an om uses %s", dir)
		}
	}
	return nil
}

func TestReinstalledMachineServesNoPlainHTTP(t *testing.T) {
	testenv.Long(t)
	withMachines(t, []int{1, 1, 1}, func(a *assembly) {
		certificate, key := certs.Write(a.t, a.newDir(), 1)
		https := map[string]string{"mini.s3g.tls.cert.file": certificate, "mini.s3g.tls.key.file": key}
		maps.Copy(a.machines["node1"].settings, https)
		maps.Copy(a.machines["node2"].settings, https)
		a.start("node3")
		a.switchOnMachines("node1", "node2")
		a.follow(advice.Quotes{"machine-not-serving": "Correct the settings, and restart"}, func() {
			if a.running["node3"].boot.store.Load() != nil {
				a.violation("a machine serves plain HTTP")
			}
			a.stop("node3")
			maps.Copy(a.machines["node3"].settings, https)
			a.switchOnMachines("node3")
		})
	})
}

// om fails at its next write, and starts again before the watch of the disks has noticed the unmount.
func TestOMDoesNotRestartOnABareMountPoint(t *testing.T) {
	testenv.Medium(t)
	for name, moveIn := range map[string]func(*assembly){
		"data disk": (*assembly).moveIn,
		"SSD":       (*assembly).moveInWithSSDs,
	} {
		t.Run(name, func(t *testing.T) {
			withMachines(t, []int{2, 2, 2}, func(a *assembly) {
				moveIn(a)
				time.Sleep(30 * time.Second) // all oms vote
				for _, machine := range a.machineNames() {
					folder := filepath.Dir(a.running[machine].boot.om.Load().dir)
					a.unmount(folder)
					a.write()
					// With the odd fraction, each unmount falls into another part of the watch's interval.
					time.Sleep(30*time.Second + 700*time.Millisecond)
					if entries, err := os.ReadDir(folder); err != nil || len(entries) > 0 {
						a.violation("the mount point %s has %v (%v), want nothing", folder, entries, err)
					}
				}
			})
		})
	}
}

func TestLateDisksAreWaitedFor(t *testing.T) {
	testenv.Long(t)
	withEachLayout(t, func(a *assembly) {
		a.moveIn()
		a.cutPower("node1")
		for _, folder := range a.machines["node1"].folders {
			a.unmount(folder)
		}
		a.start("node1")
		for _, folder := range a.machines["node1"].folders {
			time.Sleep(20 * time.Second)
			a.mount(folder)
		}
		a.switchAllOn()
		a.wantAllObjects()
	})
}

func TestMachineThatWasOffDoesNotReviveThePassword(t *testing.T) {
	testenv.Long(t)
	withOperator(t, []int{1, 1, 1}, func(o *careless) {
		o.switchOff("node3")
		o.changePassword(o.machines["node1"], "")
		o.whileOff("node2", func() { o.machines["node2"].settings[passwordSetting] = o.root.Secret })
		o.lookAway(time.Minute)
		o.start("node3")
		o.lookAway(time.Minute)
		if o.serves("node3") {
			o.violation("a machine has started with the replaced password")
		}
		o.cutPower(o.machineNames()...)
		for _, name := range []string{"node3", "node1", "node2"} {
			o.start(name)
		}
		o.lookAway(2 * time.Minute)
		if o.serves("node3") || !o.serves("node1") || !o.serves("node2") {
			o.violation("after a power cut, other machines serve than those with the new password")
		}
		o.putRight()
	})
}

// The copy is also the way to a bigger disk, for an operator who leaves the old folder where it is.
func TestCopySparesTheBackupOfItsOriginal(t *testing.T) {
	testenv.Long(t)
	withOperator(t, []int{1}, func(o *careless) {
		v, m := newVault(o.t, false), o.machines["node1"]
		o.whileOff(m.name, func() { o.backup = v.config() })
		o.switchAllOn()
		o.awaitBackup(3 * time.Minute)
		o.stop(m.name)
		_, before := v.points()
		bigger := o.newFolderOn(m)
		o.cloneDisk(m.folders[0], bigger)
		m.folders = []string{bigger}
		for range 2 {
			o.whileOff(m.name, onlyWait)
			o.lookAway(2 * time.Minute)
		}
		if _, after := v.points(); len(after) != len(before) {
			o.violation("a copy has written to the backup of its original")
		}
		status := advice.Status{Problems: func() ([]*ompb.Problem, error) { return o.statusThrough(o.admin).Problems() }}
		status.Follow(o.t, advice.Quotes{"store-is-a-copy": "delete these files, and restart"}, func() {
			o.whileOff(m.name, func() { o.must(os.Remove(filepath.Join(bigger, "copy-of"))) })
			o.switchAllOn()
		})
		o.awaitBackup(3 * time.Minute)
		o.putRight()
	})
}

// fstab still lists the paths that the disks have left.
func TestHonestMovesKeepTheBackup(t *testing.T) {
	testenv.Long(t)
	for name, move := range map[string]func(o *careless, m *machine){
		"a disk dies, and the others move up": func(o *careless, m *machine) {
			o.whileOff(m.name, func() {
				o.unmount(m.folders[1])
				o.moveDisk(m.folders[2], m.folders[1])
				o.moveDisk(m.folders[3], m.folders[2])
			})
		},
		"a disk is copied to a bigger one": func(o *careless, m *machine) {
			o.whileOff(m.name, func() {
				bigger := o.newFolderOn(m)
				o.cloneDisk(m.folders[0], bigger)
				o.unmount(m.folders[0])
				m.folders[0] = bigger
			})
		},
		"a disk is added at a rescue path": func(o *careless, m *machine) {
			rescue := o.newFolderOn(m)
			o.whileOff(m.name, func() { o.moveDisk(m.folders[3], rescue) })
			o.switchAllOn()
			o.must(o.changeDisks(m.name, rescue, ""))
			o.lookAway(time.Minute)
			o.whileOff(m.name, onlyWait)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withOperator(t, []int{4}, func(o *careless) {
				v := newVault(o.t, false)
				o.whileOff("node1", func() { o.backup = v.config() })
				o.switchAllOn()
				o.awaitBackup(3 * time.Minute)
				move(o, o.machines["node1"])
				o.switchAllOn()
				o.write()
				o.awaitBackup(3 * time.Minute)
				o.wantAllObjects()
			})
		})
	}
}

func TestCopyOfAClusterSparesTheSSDOfItsOriginal(t *testing.T) {
	testenv.Long(t)
	withMachines(t, []int{1, 1, 1}, func(a *assembly) {
		a.moveInWithSSDs()
		a.stopAll()
		for _, m := range a.machines {
			a.cloneDisk(m.folders[0], m.folders[0]+"-copy")
			m.folders[0] += "-copy"
		}
		a.shareLine()
		a.start(a.machineNames()...)
		time.Sleep(time.Minute)
		for name, m := range a.machines {
			if failed := a.running[name].failed; len(failed) == 0 || !strings.Contains((<-failed).Error(), m.ssd) {
				a.violation("the copy of %s was not kept from the SSD", name)
			}
			a.stop(name)
			mustRun(a.t, exec.Command("cp", "-a", m.ssd+"/.", m.folders[0]))
			m.ssd = ""
		}
		a.switchAllOn()
		a.wantAllObjects()
	})
}

func TestRecoveryNamesANewerBackupOfTheMetadata(t *testing.T) {
	testenv.Long(t)
	withOperator(t, []int{2}, func(o *careless) {
		folders := o.machines["node1"].folders
		time.Sleep(2 * time.Minute)
		path, _, _, err := ombackup.Find(filepath.Join(folders[0], "datanode-1", "om-backup"))
		o.must(err)
		_, stream, err := ombackup.Open(path)
		o.must(err)
		older := o.newDir()
		o.must(errors.Join(raftnode.Restore(older, "om1", stream, time.Now()), stream.Close()))
		time.Sleep(2 * time.Minute)
		o.stopAll()
		for range folders {
			_, err := disks.Recover(o.ctx(), disks.Options{Paths: folders}, older)
			if !strings.Contains(fmt.Sprint(err), "rename the folder") {
				o.violation("older metadata has replaced newer: %v", err)
			}
			named := o.pathsIn(message{text: err.Error()})[0]
			o.must(os.Rename(named, named+".newer"))
		}
		_, err = disks.Recover(o.ctx(), disks.Options{Paths: folders}, older)
		o.must(err)
	})
}

// A machine that starts first cannot know that its key is the wrong one.
func TestMachineWithAnotherAdminKeyStopsNoOther(t *testing.T) {
	testenv.Long(t)
	withOperator(t, []int{1, 1, 1}, func(o *careless) {
		o.stopAll()
		o.changeAdminKey(o.machines["node1"], "")
		time.Sleep(10 * time.Second)
		o.switchOnMachines("node2", "node3")
		o.wantUpload("node2", "two of three machines agree")
		o.putRight()
	})
}

func TestAllMachinesGetSSDsAtOnce(t *testing.T) {
	testenv.Long(t)
	withMachines(t, []int{1, 1, 1}, func(a *assembly) {
		a.moveIn()
		a.stopAll()
		a.addSSDs()
		a.switchAllOn()
		for range 90 {
			began := time.Now()
			a.ok(a.root, "PUT /bucket/probe", "")
			if took := time.Since(began); took > 10*time.Second {
				a.violation("an upload has waited for %v", took)
			}
			time.Sleep(time.Second)
		}
		a.must(a.checkOMsOnSSDs())
		a.wantAllObjects()
	})
}

func TestFourDisksShrinkToAMirror(t *testing.T) {
	testenv.Long(t)
	withOperator(t, []int{4}, func(o *careless) {
		m := o.machines["node1"]
		for _, folder := range m.folders[2:] {
			o.must(o.changeDisks(m.name, "", folder))
		}
		o.putRight()
		o.whileOff(m.name, func() {
			o.pull(m.folders[2])
			o.pull(m.folders[3])
			m.folders = m.folders[:2]
		})
		o.putRight()
		o.pull(m.folders[0])
		o.lookAway(time.Minute)
		o.wantAllObjects()
	})
}

// The om of the test has the latest term, so it wins an election against any one of the real oms.
func TestMachineOfATestCopyDoesNotOustTheOriginals(t *testing.T) {
	testenv.Long(t)
	withMachines(t, []int{1, 1, 1}, func(a *assembly) {
		forEachDisk := func(do func(folder string)) {
			a.stopAll()
			for _, m := range a.machines {
				do(m.folders[0])
			}
		}
		a.moveIn()
		forEachDisk(func(folder string) { a.cloneDisk(folder, folder+".test") })
		a.switchAllOn()
		a.write()
		forEachDisk(func(folder string) { a.unmount(folder); a.moveDisk(folder+".test", folder) })
		a.switchAllOn()
		for range 50 {
			a.ok(a.root, "PUT /bucket/test", "")
		}
		forEachDisk(func(folder string) {
			if folder != a.machines["node3"].folders[0] {
				a.moveDisk(folder, folder+".test")
				a.mount(folder)
			}
		})
		for _, name := range []string{"node3", "node1", "node2"} {
			a.start(name)
			time.Sleep(30 * time.Second)
		}
		a.cutPower(a.machineNames()...)
		a.switchOnMachines("node1", "node2")
		a.wantAllObjects()
	})
}

// The operator returns to the snapshot from before a growth, uses the store, and tries again with the same disks.
func TestSecondGrowthNeedsEmptyDisks(t *testing.T) {
	testenv.Long(t)
	for name, grow := range map[string]func(*assembly){
		"disks": func(a *assembly) { a.addDisks("node1", 3, 1<<30) },
		"machines": func(a *assembly) {
			a.addDisks("node2", 1, 1<<30)
			a.addDisks("node3", 1, 1<<30)
			a.shareLine()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMachines(t, []int{1}, func(a *assembly) {
				m := a.machines["node1"]
				a.moveIn()
				a.stopAll()
				folder := m.folders[0]
				a.cloneDisk(folder, folder+".snapshot")
				grow(a)
				a.switchAllOn()
				a.stopAll()
				folders, topology := m.folders, m.topology

				a.unmount(folder)
				a.moveDisk(folder+".snapshot", folder)
				m.folders, m.topology = folders[:1], nil
				a.switchOnMachines("node1")
				a.write()
				a.stopAll()

				m.folders, m.topology = folders, topology
				for _, name := range a.machineNames() {
					a.start(name)
				}
				time.Sleep(time.Minute)
				o := &careless{assembly: a, refusals: map[string]string{}}
				o.noticeEndedServers()
				if !strings.Contains(o.refusals["node1"], "start it alone") {
					a.violation("the second growth was not refused: %q", o.refusals)
				}
				a.stopAll()
				m.folders, m.topology = folders[:1], nil
				a.switchOnMachines("node1")
				a.wantAllObjects()
			})
		})
	}
}
