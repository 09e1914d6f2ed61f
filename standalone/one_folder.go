package standalone

import (
	"cmp"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// oneFolder is the layout of a store whose servers all run in this process, and share one folder.
type oneFolder struct {
	c  *Cluster
	om *om.Server

	omRuns  atomic.Bool
	ending  chan struct{}  // closed before om closes
	watches sync.WaitGroup // goroutines that wait for the failure of a server

	files map[string]bool // see refreshFileList
}

// newOneFolder checks the options of a store in one folder, and sets its defaults.
func newOneFolder(c *Cluster) (_ *oneFolder, err error) {
	if c.opts, err = c.opts.completeForOneFolder(); err != nil {
		return nil, err
	}
	// The replication is either 1 or 3, and each copy needs its own datanode.
	mostCopies := 1
	if c.opts.Datanodes >= 3 {
		mostCopies = 3
	}
	return &oneFolder{c: c, ending: make(chan struct{})}, c.setLocalDefaults(mostCopies)
}

// startStore locks and checks the store's folder, and starts om and the datanodes in this process. It returns when
// objects can be written.
func (f *oneFolder) startStore(ctx context.Context) error {
	c := f.c
	c.divideMemory(omInProcess)

	if err := f.lockFolder(ctx); err != nil {
		return err
	}
	if err := f.checkSafeToStart(); err != nil {
		return err
	}
	// If the folder was copied from another store, mark it, so that it leaves the original's backup and replicas alone.
	if err := disks.IdentifyFolder(ctx, c.DataDir()); err != nil {
		return err
	}
	if err := f.recoverKeyFiles(); err != nil {
		return err
	}

	if err := f.startOM(); err != nil {
		return err
	}
	if err := f.startDatanodes(); err != nil {
		return err
	}
	f.openClient()
	return c.awaitDatanodeHeartbeats(ctx)
}

// checkSafeToStart returns an error if the folder is only a part of a larger store, would lose secure mode or gain it
// in vain, or lacks metadata or keys that its objects need. The caller has just locked the folder.
func (f *oneFolder) checkSafeToStart() error {
	// The checks rely on a cached list of the folder's files, which may have changed before we got the lock.
	if err := f.refreshFileList(); err != nil {
		return err
	}
	return cmp.Or(
		disks.CheckNotInCluster(f.c.DataDir()),
		f.checkNotOneOfSeveralDisks(),
		// om repeats this check, but the start writes other files before om opens.
		securemode.FromConf(f.c.opts.Conf).Check(filepath.Join(f.c.DataDir(), "om")),
		f.checkHasMetadata(),
		f.checkRestoredMetadata(),
		f.c.findSSEKey(f.hasFile),
		f.tryListenersBeforeSecuring(),
	)
}

// tryListenersBeforeSecuring refuses the first secure start of an open store if a port is taken, or a certificate is
// unusable. om would otherwise hand over the objects and mark the store as secure, for a start that serves nobody.
func (f *oneFolder) tryListenersBeforeSecuring() error {
	if !f.c.Secure() || !f.hasFile("om") {
		return nil
	}
	if wasSecure, err := securemode.IsMarked(filepath.Join(f.c.DataDir(), "om")); err != nil || wasSecure {
		return err
	}
	cfg := frontend.DefaultConfig()
	f.c.opts.Conf.Fill(&cfg)
	cfg.Network = f.c.opts.Host.Network
	if !f.c.opts.Conf.Bool("mini.s3g.console.enabled") {
		cfg.ConsoleAddress = ""
	}
	notYet := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	trial, err := frontend.Open(cfg, frontend.NewAdmission(cfg), notYet, func(bool) {}, zerolog.Nop())
	if err != nil {
		return err
	}
	return trial.Close()
}

// startGateway starts the S3 gateway, and takes precautions against the loss of the store's key files.
func (f *oneFolder) startGateway(ctx context.Context) error {
	c := f.c
	cfg, err := c.gatewayConfig(c.DataDir())
	if err != nil {
		return err
	}
	// Encrypted data is unreadable without its key. Keep later starts from silently replacing a lost key for objects
	// (SSE), and warn the operator if the key for the users' S3 secrets disappears.
	f.markSSEKeyNeeded()
	f.watchSecretKey()
	if err := c.openGateway(ctx, cfg, c.localPeers()); err != nil {
		return err
	}

	// A damaged key file must not overwrite its good spare copy. So update the copies only now that the gateway, the
	// last server to start, has accepted its keys. A throwaway store needs no spare copies.
	if !c.opts.Ephemeral {
		f.updateKeyCopies(cfg.ClusterKeys)
	}
	return nil
}

// watchSecretKey begins to watch the file with the key that encrypts the users' S3 secrets, so that the operator is
// warned if the key disappears from it.
func (f *oneFolder) watchSecretKey() {
	path := filepath.Join(f.c.DataDir(), disks.SecretKey)
	if isMovedAway(path) { // the operator keeps the key outside the store's folder, so there is no file to watch
		return
	}
	keyInUse, _ := os.ReadFile(path) // after a failure, the watch warns and reads the file again
	const machineName = "this server"
	f.c.watchSecretKey(machineName, keyInUse, f.folders)
}

func (f *oneFolder) folders() []string        { return []string{f.c.DataDir()} }
func (f *oneFolder) drainTime() time.Duration { return 0 }

// rememberFolders records a converted store under the folder of MinIO, which is the one that a start names.
func (f *oneFolder) rememberFolders() error {
	if f.c.opts.Ephemeral {
		return nil
	}
	named := []string{strings.TrimSuffix(f.c.DataDir(), "/.mini-ozone")}
	return f.c.opts.FormerFolders.Remember(named, named)
}

// lockFolder creates the store's folder if necessary, and locks it until the store is closed. An ephemeral store gets a
// temporary folder, which is deleted at the close.
func (f *oneFolder) lockFolder(ctx context.Context) error {
	var err error
	if f.c.opts.Ephemeral {
		err = f.makeTemporary()
	} else {
		err = f.checkNotEmptyByMistake(ctx)
	}
	if err != nil {
		return err
	}
	if err := dataformat.CheckDir(f.c.DataDir()); err != nil { // refuses data in a format that this build cannot read
		return err
	}

	lock, err := dirlock.Acquire(f.c.DataDir()) // creates a missing folder
	if err != nil {
		return err
	}
	lock.Watch(dirlock.End) // ends the process if the lock file is replaced
	f.c.folderCleanups = append(f.c.folderCleanups, lock.Release)
	if f.c.opts.Ephemeral {
		f.c.folderCleanups = append(f.c.folderCleanups, func() error { return os.RemoveAll(f.c.opts.DataDir) })
	}
	return nil
}

// makeTemporary creates a fresh folder for the store, and makes it the DataDir. The folder is inside the configured
// DataDir or, if there is none, in the system's temporary directory.
func (f *oneFolder) makeTemporary() error {
	parent := f.c.opts.DataDir
	if parent != "" {
		if err := os.MkdirAll(parent, 0o750); err != nil {
			return err
		}
	}
	dir, err := os.MkdirTemp(parent, "mini-ozone-")
	f.c.opts.DataDir = dir
	return err
}

// checkNotEmptyByMistake guards against creating a new, empty store when the operator meant to start an
// existing one.
func (f *oneFolder) checkNotEmptyByMistake(ctx context.Context) error {
	if err := f.refreshFileList(); err != nil {
		return err
	}
	signsOfStore := []string{disks.MultiDiskMarker, "om", datanodeName(1)}
	wantsNewStore := f.hasFile(disks.NewFile)
	if wantsNewStore || slices.ContainsFunc(signsOfStore, f.hasFile) {
		return nil
	}

	if f.hasFile(".minio.sys") || f.hasFile(".mini-ozone") {
		return ozerr.New(ozerr.InvalidArgument, "%s has data of MinIO, or a store that was converted from them. "+
			"Start \"ozone server %[1]s\", or use another folder", f.c.DataDir())
	}
	// The folder may look empty only because its disk is not mounted.
	if err := disks.CheckMounted(f.c.DataDir(), f.c.opts.Host.Fstab); err != nil {
		return ozerr.New(ozerr.Unavailable, "%s has no data, and %v. Mount it, then start again. "+
			"To use the folder as it is, create an empty file %q in it", f.c.DataDir(), err, disks.NewFile)
	}
	// The path is probably wrong if a parent or a subfolder has a store, or if an earlier start has seen one.
	return disks.CheckNoneNearby(ctx, f.c.DataDir(), f.c.opts.FormerFolders)
}

// checkNotOneOfSeveralDisks returns an error if the folder belongs to a store on several disks.
func (f *oneFolder) checkNotOneOfSeveralDisks() error {
	if !f.hasFile(disks.MultiDiskMarker) {
		return nil
	}
	if disks.HasOnlyBegunToGrow(f.c.DataDir()) {
		return ozerr.New(ozerr.InvalidRequest, "a start of %s with further disks has not finished. Repeat that start, "+
			"or delete the file %[1]s/%s to go on with this folder alone", f.c.DataDir(), disks.MultiDiskMarker)
	}
	return ozerr.New(ozerr.InvalidRequest, "%s belongs to a store on several disks; "+
		"name the folders of all of them, also of those that are lost", f.c.DataDir())
}

// checkHasMetadata returns an error if the folder has the data of a store, but om's directory is gone or emptied.
// Without this check, om would create a new, empty store beside the old data.
func (f *oneFolder) checkHasMetadata() error {
	dir := f.c.DataDir()
	// The error is ignored here, because the datanode reports an unreadable id when it starts.
	clusterID, _ := datanode.ClusterOf(filepath.Join(dir, datanodeName(1)))
	hasData := clusterID != "" // the datanode has been part of a store
	if !hasData || slices.ContainsFunc(metadataParts(), f.hasFile) {
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest, "%s has objects, but their metadata in %[1]s/om is missing. Nothing was "+
		"changed. If the folder is a copy, complete the copy. If the metadata is lost, move aside what is left "+
		"in %[1]s/om, and run: ozone admin om restore %[1]s/datanode-1/om-backup --to %[1]s/om", dir)
}

// metadataParts returns the folders in which om keeps or restores its state. If only some are lost, om says what to do.
func metadataParts() []string {
	return []string{"om/log", "om/snapshot", "om/table", "om/" + raftnode.BuildingDir}
}

// checkRestoredMetadata returns an error if the operator has just restored om's metadata from an old backup, although
// the datanode keeps a newer backup. If the store started, the datanode would overwrite that newer backup.
func (f *oneFolder) checkRestoredMetadata() error {
	metadataDir := filepath.Join(f.c.DataDir(), "om")
	datanodeDir := filepath.Join(f.c.DataDir(), datanodeName(1))
	if !isFirstStartAfterRestore(metadataDir, datanodeDir) {
		return nil
	}
	return disks.CheckNoNewerBackup(f.folders(), metadataDir)
}

// isFirstStartAfterRestore reports whether om's metadata was restored from a backup since the datanode last ran. Each
// restore gives the metadata a higher recovery id, and a running datanode records the id that it sees.
func isFirstStartAfterRestore(metadataDir, datanodeDir string) bool {
	currentID := raftnode.LastRecoveryID(metadataDir)
	if seenID := datanode.RecoveryOf(datanodeDir); seenID >= currentID {
		return false
	}

	// The datanode's record may have been lost. But a running datanode also takes backups, which carry the id too.
	_, newestBackup, _, err := ombackup.Find(filepath.Join(datanodeDir, "om-backup"))
	hasBackedUpSinceRestore := err == nil && newestBackup.Recovery == currentID
	return !hasBackedUpSinceRestore
}

// refreshFileList records which of the files that decide about the start are in the folder.
func (f *oneFolder) refreshFileList() (err error) {
	f.files = map[string]bool{}
	names := []string{
		disks.NewFile, disks.MultiDiskMarker, disks.SSEKey, disks.SSEKeyNeeded, "om", datanodeName(1),
		".minio.sys", ".mini-ozone",
	}
	for _, name := range append(names, metadataParts()...) {
		if f.files[name], err = presence.Exists(filepath.Join(f.c.DataDir(), name)); err != nil {
			return err
		}
	}
	return nil
}

// hasFile reports whether refreshFileList has found a file.
func (f *oneFolder) hasFile(name string) bool { return f.files[name] }

// markSSEKeyNeeded records that a store with one folder has cluster keys for SSE-S3.
func (f *oneFolder) markSSEKeyNeeded() {
	if !f.c.opts.hasNoSSEKey && !f.hasFile(disks.SSEKeyNeeded) { // if the disk is full, the next start tries again
		_, _ = atomicfile.CreateFile(filepath.Join(f.c.DataDir(), disks.SSEKeyNeeded), nil)
	}
}
