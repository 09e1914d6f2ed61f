package sim

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// message is a text that the operator reads on a machine: an error, a line of the log, or a problem in the status.
type message struct{ machine, text string }

// serverIsOff is what the operator sees of a server that was stopped on purpose.
const serverIsOff = "the service is inactive"

// remedy is what the operator does on reading some words. Nothing else makes the operator act.
type remedy struct {
	words string
	do    func(*careless, message)
}

func remedies() []remedy {
	return []remedy{
		{"use this id as OLD", (*careless).replaceByID},
		{"mount the disk again|mount (it|them|all disks|the right|the lost|its other|a disk there)|back into its machine",
			(*careless).mountRightDisks},
		{"add it to the command line|name the folders of all|name all its disks|add these folders to the command line",
			(*careless).nameAllDisks},
		{"use the same command line|the command line lacks", (*careless).correctLines},
		{"copy the (file that you want|right file)|put the right file on all disks", (*careless).spreadKeyFile},
		{"the same OZONE_ADMIN_KEY|the same MINIO_ROOT_USER", (*careless).spreadSecrets},
		{"free space|delete objects", (*careless).deleteOtherFiles},
		{"unmount those that are from a snapshot", (*careless).unmountSnapshots},
		{"lost for good, run: ozone admin disk recover", (*careless).recoverIfLost},
		{"to check again now", (*careless).checkAgain},
		{"datanode recommission", (*careless).recommission},
		{"then delete these directories", (*careless).deleteNamed},
	}
}

// followAdvice does what the messages say, and then starts the servers that do not run.
func (o *careless) followAdvice(messages []message) {
	for _, m := range messages {
		o.note("%s says: %.400s", m.machine, strings.TrimSpace(strings.ReplaceAll(m.text, o.cluster.root, "")))
		for _, r := range remedies() {
			if regexp.MustCompile("(?i)" + r.words).MatchString(m.text) {
				r.do(o, m)
			}
		}
	}
	clear(o.refusals)
	o.start(o.machineNames()...)
}

// pathsIn returns the files and folders that a message names.
func (o *careless) pathsIn(m message) []string {
	return regexp.MustCompile(regexp.QuoteMeta(o.cluster.root)+`[\w/.-]*\w`).FindAllString(m.text, -1)
}

// mountRightDisks puts each disk where it belongs. A server is stopped only to unmount a wrong disk.
func (o *careless) mountRightDisks(message) {
	folders := slices.DeleteFunc(slices.Sorted(maps.Keys(o.serials)), o.hasRightDisk)
	for _, folder := range folders {
		if o.diskAt(folder) != nil {
			o.switchOff(filepath.Base(filepath.Dir(folder)))
			o.moveDisk(folder, o.emptyShelf())
		}
	}
	for _, folder := range folders {
		for _, shelf := range o.mountedIn("shelf") {
			if o.diskAt(shelf).serial == o.serials[folder] {
				o.moveDisk(shelf, folder)
			}
		}
	}
}

func (o *careless) nameAllDisks(message) {
	for _, name := range o.machineNames() {
		m, all := o.machines[name], slices.Clone(o.lines[name])
		for _, folder := range slices.Sorted(maps.Keys(o.serials)) {
			if filepath.Base(filepath.Dir(folder)) == name && !slices.Contains(all, folder) {
				all = append(all, folder)
			}
		}
		if !slices.Equal(m.folders, all) {
			o.switchOff(name)
			m.folders = all
		}
	}
}

func (o *careless) correctLines(message) {
	for _, name := range o.machineNames() {
		isMissing := func(other string) bool { return o.machines[name].topology.Find(other) == nil }
		if slices.ContainsFunc(o.machineNames(), isMissing) {
			o.switchOff(name)
		}
	}
	o.shareLine()
}

func (o *careless) spreadKeyFile(m message) {
	o.switchOff(m.machine)
	for _, folder := range o.mountedIn(m.machine) {
		if path := filepath.Join(folder, adminkey.FileName); os.Remove(path) == nil {
			o.must(os.WriteFile(path, []byte(o.adminKey), 0o600))
		}
	}
}

func (o *careless) spreadSecrets(message) {
	for _, name := range o.machineNames() {
		if m := o.machines[name]; m.adminKey != o.adminKey || m.settings[passwordSetting] != o.root.Secret {
			o.switchOff(name)
			m.adminKey, m.settings[passwordSetting] = o.adminKey, o.root.Secret
		}
	}
}

// deleteOtherFiles frees the space that another program has taken.
func (o *careless) deleteOtherFiles(message) {
	for _, d := range o.disks {
		d.files.SetCapacity(carelessCapacity)
	}
}

func (o *careless) recommission(m message) {
	host := regexp.MustCompile(`node\d`).FindString(m.text)
	o.note("recommissioning %s: %v", host, o.setStateOf(host, ompb.InService))
}

func (o *careless) deleteNamed(m message) {
	for _, path := range o.pathsIn(m) {
		if strings.Contains(path, "damaged-") {
			o.must(os.RemoveAll(path))
		}
	}
}

// unmountSnapshots puts empty disks in the place of those that the operator has rolled back.
func (o *careless) unmountSnapshots(message) {
	for _, folder := range o.rolledBack {
		if o.hasRightDisk(folder) {
			o.moveDisk(folder, o.emptyShelf())
			o.insertNewDisk(folder)
		}
	}
	o.rolledBack = nil
}

// recoverIfLost runs the printed command if the server has said the same twice, although the right disks are mounted.
func (o *careless) recoverIfLost(m message) {
	if o.lastAskedToRecover != m {
		o.lastAskedToRecover = m
		return
	}
	_, folders, _ := strings.Cut(m.text, "ozone admin disk recover")
	_, err := disks.Recover(o.ctx(), disks.Options{Paths: o.pathsIn(message{text: folders}), Fstab: o.fstab()}, "")
	o.must(err)
}

func (o *careless) checkAgain(message) {
	if len(o.readMessages()) == 1 { // the other problems would fail the check again
		o.check()
	}
}

// replaceByID gives a lost disk a successor in another folder, if the disk in its own folder is there to stay.
func (o *careless) replaceByID(m message) {
	if len(slices.DeleteFunc(slices.Collect(maps.Keys(o.serials)), o.hasRightDisk)) > 0 {
		return
	}
	id := regexp.MustCompile(`(\w+) \(use this id`).FindStringSubmatch(m.text)[1]
	owner := o.machines[filepath.Base(filepath.Dir(o.pathsIn(m)[0]))]
	folder := o.newFolderOn(owner)
	o.insertNewDisk(folder)
	o.note("replacing %s: %v", id, o.changeDisks(owner.name, folder, id))
}
