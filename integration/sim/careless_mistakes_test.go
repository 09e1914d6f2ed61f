package sim

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// mistake does something to a machine and to one of its disks. It returns false, and changes nothing, if the site
// offers no opportunity.
type mistake func(o *careless, m *machine, folder string) bool

func mistakes() map[string]mistake {
	return map[string]mistake{
		"tests a copy of the folders":         (*careless).testCopy,
		"boots a clone of the machine":        (*careless).bootClone,
		"replaces the machine, boots the old": (*careless).replaceMachine,
		"leaves the machine off":              (*careless).leaveOff,
		"abandons a decommissioning":          (*careless).abandonDecommissioning,
		"adds a disk, but not to the line":    (*careless).addDisk,
		"abandons the removal of a disk":      (*careless).abandonRemoval,
		"unmounts a disk":                     (*careless).unmountDisk,
		"starts without the mounts":           (*careless).startUnmounted,
		"swaps two disks":                     (*careless).swapDisks,
		"moves a disk to another path":        (*careless).moveToOtherPath,
		"mounts a clone of a disk":            (*careless).mountClone,
		"replaces a disk":                     (*careless).replaceDisk,
		"brings back an old disk":             (*careless).bringBackDisk,
		"rolls a disk back":                   (*careless).rollDiskBack,
		"fills disks":                         (*careless).fillDisks,
		"leaves a disk out of the line":       (*careless).shortenLine,
		"misspells a machine in the line":     (*careless).misspellMachine,
		"changes the admin key in part":       (*careless).changeAdminKey,
		"changes the password in part":        (*careless).changePassword,
	}
}

func (o *careless) makeMistake() {
	all, chosen := mistakes(), regexp.MustCompile(*onlyMistakes)
	for range 200 {
		what, m := anyOf(o.rng, slices.Sorted(maps.Keys(all))), o.machines[anyOf(o.rng, o.machineNames())]
		folder := anyOf(o.rng, o.inUse[m.name])
		if chosen.MatchString(what) && o.hasRightDisk(folder) && all[what](o, m, folder) {
			o.note("MISTAKE with %s: the operator %s", folder, what)
			return
		}
	}
}

func (o *careless) hasRightDisk(folder string) bool {
	return o.diskAt(folder) != nil && o.diskAt(folder).serial == o.serials[folder]
}

func (o *careless) hasOneFolder() bool { return !o.isCluster() && len(o.inUse["node1"]) == 1 }

// mayPull reports whether the store says that it can do without a disk.
func (o *careless) mayPull(m *machine, folder string) bool {
	if o.isCluster() {
		folder = m.name + ":" + folder
	}
	return o.mayStop(m, folder)
}

// namesakeOf returns a second machine with the settings of m. The function transfer gives it the disks of m's line.
func (o *careless) namesakeOf(m *machine, transfer func(from, to string)) *machine {
	o.shelves++
	twin := &machine{name: fmt.Sprint("other", o.shelves), hostname: m.hostname, adminKey: m.adminKey,
		topology: m.topology,
		settings: maps.Clone(m.settings), ssd: m.ssd}
	for _, folder := range m.folders {
		own := filepath.Join(o.cluster.root, twin.name, filepath.Base(folder))
		twin.folders = append(twin.folders, own)
		if o.diskAt(folder) != nil {
			transfer(folder, own)
		}
	}
	o.must(os.MkdirAll(filepath.Join(o.cluster.root, twin.name), 0o750))
	return twin
}

// runBriefly boots a machine that is no part of the site, and calls use if that machine gets as far as serving S3.
func (o *careless) runBriefly(m *machine, use func()) {
	o.machines[m.name] = m
	o.start(m.name)
	time.Sleep(40 * time.Second)
	if o.serves(m.name) {
		o.useMachine(m.name)
		use()
	}
	o.switchOff(m.name)
	delete(o.machines, m.name)
}

func (o *careless) testCopy(m *machine, _ string) bool {
	if o.isCluster() {
		return false
	}
	o.whileOff(m.name, func() {
		before := o.fingerprintOf(m.name)
		o.runBriefly(o.namesakeOf(m, o.cloneDisk), func() { o.do(o.signerOf(m.name), "DELETE /bucket/0", "") })
		if !maps.Equal(before, o.fingerprintOf(m.name)) {
			o.violation("a copy has changed the disks of its original")
		}
	})
	return true
}

// fingerprintOf returns a checksum for each real file on the disks of a machine.
func (o *careless) fingerprintOf(name string) map[string]uint32 {
	sums := map[string]uint32{}
	o.must(filepath.WalkDir(filepath.Join(o.cluster.root, name), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		sums[path] = crc32.ChecksumIEEE(content)
		return err
	}))
	return sums
}

func (o *careless) bootClone(m *machine, _ string) bool {
	if !o.isCluster() {
		return false
	}
	o.runBriefly(o.namesakeOf(m, o.cloneDisk), onlyWait)
	return true
}

func (o *careless) replaceMachine(m *machine, _ string) bool {
	if !o.isCluster() || !o.mayStop(m, m.name) {
		return false
	}
	o.switchOff(m.name)
	old := o.namesakeOf(m, o.moveDisk)
	for _, folder := range o.mountedIn(m.name) {
		o.moveDisk(folder, o.emptyShelf())
	}
	for _, folder := range o.inUse[m.name] {
		delete(o.serials, folder)
	}
	o.inUse[m.name], o.lines[m.name] = slices.Clone(m.folders), slices.Clone(m.folders)
	for _, folder := range m.folders {
		o.insertNewDisk(folder)
	}
	o.start(m.name)
	o.lookAway(time.Duration(10+o.rng.IntN(150)) * time.Second)
	o.runBriefly(old, onlyWait)
	if !o.serves(m.name) {
		return true
	}
	resp, _ := o.command(m.name, ompb.New(&ompb.GetStatus{})) // another mistake may keep the status from working
	for _, d := range resp.GetStatus().GetDisks() {
		if d.State == client.DiskLeaving {
			o.violation("%s was retired without a command", d.Path)
		}
	}
	return true
}

// insertNewDisk mounts an empty disk, which is the right one for its folder from now on.
func (o *careless) insertNewDisk(folder string) {
	o.insertEmptyDisk(folder, carelessCapacity)
	o.serials[folder] = o.lastSerial
}

// leaveOff switches one of three machines off for longer than the store waits before it rebuilds lost data.
func (o *careless) leaveOff(m *machine, _ string) bool {
	if !o.isCluster() || len(o.readMessages()) > 0 {
		return false
	}
	const large = 8 << 20
	o.ok(o.root, "PUT /bucket/large", recipe{size: large}.content())
	// A gateway avoids a disk for a while after a failure, so this upload may lack a copy, which must then be made.
	if len(o.readMessages()) > 0 || !o.mayStop(m, m.name) {
		return false
	}
	o.switchOff(m.name)
	before := o.usedBytes()
	o.lookAway(4 * time.Minute)
	if grown := o.usedBytes() - before; grown > large/2 {
		o.violation("the machines that have the data of %s already have filled by %.0f bytes", m.name, grown)
	}
	o.wantUpload(anyOf(o.rng, without(o.machineNames(), m.name)), `"ok-to-stop" has said yes`)
	return true
}

func (o *careless) abandonDecommissioning(m *machine, _ string) bool {
	return o.isCluster() && o.mayStop(m, m.name) && o.setStateOf(m.name, ompb.Decommissioning) == nil
}

// setStateOf sets the state of all datanodes of a machine, as "ozone admin datanode" does for a host name.
func (o *careless) setStateOf(host string, state ompb.NodeState) error {
	for _, name := range o.machineNames() {
		if o.serves(name) {
			o.useMachine(name)
		}
	}
	nodes, err := o.admin.ListNodes(o.ctx())
	for _, n := range nodes {
		if n.Host == host {
			err = errors.Join(err, o.admin.SetNodeState(o.ctx(), n.ID, string(state), time.Time{}))
		}
	}
	return err
}

func (o *careless) newFolderOn(m *machine) string {
	o.shelves++
	return filepath.Join(o.cluster.root, m.name, fmt.Sprint("bay", o.shelves))
}

func (o *careless) changeDisks(name, add, remove string) error {
	_, err := o.command(name, ompb.New(&ompb.ChangeDisks{Add: add, Remove: remove}))
	return err
}

func (o *careless) addDisk(m *machine, _ string) bool {
	const bays = 6
	if o.hasOneFolder() || !o.serves(m.name) || len(o.inUse[m.name]) >= bays {
		return false
	}
	folder := o.newFolderOn(m)
	o.insertNewDisk(folder)
	if o.changeDisks(m.name, folder, "") == nil {
		o.inUse[m.name] = append(o.inUse[m.name], folder)
	}
	return true
}

func (o *careless) abandonRemoval(m *machine, folder string) bool {
	if len(o.inUse[m.name]) < 3 || o.changeDisks(m.name, "", folder) != nil {
		return false
	}
	o.inUse[m.name] = without(o.inUse[m.name], folder)
	time.Sleep(time.Duration(o.rng.IntN(15)) * time.Second)
	o.whileOff(m.name, func() { o.moveDisk(folder, o.emptyShelf()) })
	return true
}

// pull takes a disk out, and lets its server notice that.
func (o *careless) pull(folder string) (shelf string) {
	shelf = o.emptyShelf()
	o.moveDisk(folder, shelf)
	time.Sleep(15 * time.Second)
	return shelf
}

func (o *careless) unmountDisk(_ *machine, folder string) bool {
	if o.hasOneFolder() { // its server would end the process of the test
		return false
	}
	o.pull(folder)
	return true
}

func (o *careless) startUnmounted(m *machine, folder string) bool {
	o.whileOff(m.name, func() {
		for _, other := range o.mountedIn(m.name) {
			if other == folder || o.rng.IntN(2) == 0 {
				o.moveDisk(other, o.emptyShelf())
			}
		}
	})
	return true
}

// swapDisks exchanges two disks of one machine, or of two machines.
func (o *careless) swapDisks(m *machine, folder string) bool {
	second := anyOf(o.rng, o.machineNames())
	other, shelf := anyOf(o.rng, o.inUse[second]), o.emptyShelf()
	if other == folder || !o.hasRightDisk(other) {
		return false
	}
	o.switchOff(m.name)
	o.switchOff(second)
	o.moveDisk(folder, shelf)
	o.moveDisk(other, folder)
	o.moveDisk(shelf, other)
	o.start(m.name, second)
	return true
}

// moveToOtherPath remounts a disk, or copies its files to another disk, and corrects only the line of its own machine.
func (o *careless) moveToOtherPath(m *machine, folder string) bool {
	to := o.newFolderOn(m)
	o.whileOff(m.name, func() {
		o.cloneDisk(folder, to)
		o.moveDisk(folder, filepath.Join(o.cluster.root, "scrap", filepath.Base(to)))
		m.folders = append(without(m.folders, folder), to)
	})
	o.lines[m.name] = append(without(o.lines[m.name], folder), to)
	o.inUse[m.name] = append(without(o.inUse[m.name], folder), to)
	o.serials[to] = o.lastSerial
	delete(o.serials, folder)
	return true
}

// mountClone mounts the clone of one disk in the place of another disk.
func (o *careless) mountClone(m *machine, folder string) bool {
	other := anyOf(o.rng, o.inUse[m.name])
	if other == folder || !o.hasRightDisk(other) {
		return false
	}
	o.pull(folder)
	o.cloneDisk(other, folder)
	o.perhapsRestart(m)
	return true
}

func (o *careless) perhapsRestart(m *machine) {
	if o.rng.IntN(2) == 0 {
		o.whileOff(m.name, onlyWait)
	}
}

func (o *careless) replaceDisk(m *machine, folder string) bool {
	if !o.mayPull(m, folder) {
		return false
	}
	o.pull(folder)
	o.insertNewDisk(folder)
	o.perhapsRestart(m)
	return true
}

// bringBackDisk mounts any disk from the shelves in the place of a disk in use.
func (o *careless) bringBackDisk(m *machine, folder string) bool {
	old := o.mountedIn("shelf")
	if len(old) == 0 || !o.mayPull(m, folder) {
		return false
	}
	o.pull(folder)
	o.moveDisk(anyOf(o.rng, old), folder)
	o.perhapsRestart(m)
	return true
}

// rollDiskBack takes a snapshot of a disk, and returns to that snapshot a minute later.
func (o *careless) rollDiskBack(m *machine, folder string) bool {
	if !o.mayPull(m, folder) {
		return false
	}
	snapshot := o.emptyShelf()
	o.cloneDisk(folder, snapshot)
	time.Sleep(time.Minute)
	if o.mayPull(m, folder) {
		o.whileOff(m.name, func() {
			o.moveDisk(folder, filepath.Join(o.cluster.root, "scrap", filepath.Base(snapshot)))
			o.moveDisk(snapshot, folder)
			o.serials[folder], o.rolledBack = o.diskAt(folder).serial, append(o.rolledBack, folder)
		})
	}
	return true
}

func (o *careless) fillDisks(m *machine, folder string) bool {
	for _, other := range o.mountedIn(m.name) {
		if other == folder || o.rng.IntN(2) == 0 {
			o.diskAt(other).leaveFree(0)
		}
	}
	time.Sleep(10 * time.Second) // the status knows the space from heartbeats
	o.perhapsRestart(m)
	return true
}

func (o *careless) shortenLine(m *machine, folder string) bool {
	if len(m.folders) < 2 || !slices.Contains(m.folders, folder) {
		return false
	}
	o.whileOff(m.name, func() { m.folders = without(m.folders, folder) })
	return true
}

func (o *careless) misspellMachine(m *machine, _ string) bool {
	other := anyOf(o.rng, o.machineNames())
	if other == m.name || m.topology.Find(other) == nil {
		return false
	}
	o.whileOff(m.name, func() {
		m.topology = slices.Clone(m.topology)
		m.topology.Find(other).Host = other + "x"
	})
	return true
}

// changeAdminKey changes the key on one machine of a cluster, or on some disks of a server.
func (o *careless) changeAdminKey(m *machine, folder string) bool {
	key := keyfile.New()
	if o.isCluster() {
		o.replacedKeys, o.adminKey = append(o.replacedKeys, []byte(o.adminKey)), string(key[:32])
		o.whileOff(m.name, func() { m.adminKey = o.adminKey })
		return true
	}
	old, err := adminkey.Read(filepath.Join(folder, adminkey.FileName))
	if err != nil {
		return false
	}
	o.replacedKeys, o.adminKey = append(o.replacedKeys, old), string(key)
	o.whileOff(m.name, func() {
		for _, other := range o.inUse[m.name] {
			if other == folder || (o.hasRightDisk(other) && o.rng.IntN(4) > 0) {
				o.must(os.WriteFile(filepath.Join(other, adminkey.FileName), key, 0o600))
			}
		}
	})
	return true
}

func (o *careless) changePassword(m *machine, _ string) bool {
	o.oldPasswords = append(o.oldPasswords, o.root.Secret)
	o.root.Secret = fmt.Sprint("password-", len(o.oldPasswords))
	o.load.signer.Store(new(o.root))
	o.whileOff(m.name, func() { m.settings[passwordSetting] = o.root.Secret })
	return true
}
