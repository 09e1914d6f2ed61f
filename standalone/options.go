package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/formerfolders"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// maxDatanodes limits Options.Datanodes, to catch typing errors.
const maxDatanodes = 20

// Options describe a cluster.
type Options struct {
	// StartCommand is the command that has started the store, such as "ozone server". The console names it.
	StartCommand string

	// DataDir holds all data. It is created if necessary. Required unless Ephemeral.
	DataDir string
	// DataDirs are 2 to 60 folders on different disks, in any order, which replace DataDir.
	DataDirs []string
	// FormerFolders remembers the folders, so that no empty store is created while this one is out of sight.
	FormerFolders formerfolders.Record
	// Machine makes this process one machine of a cluster, whose folders replace DataDirs; nil: the store is all here.
	Machine *Machine
	// TablesDir is an optional folder on a fast disk for om's tables, and requires DataDirs. Losing it
	// loses no data. If it is "", the tables are kept in one of DataDirs.
	TablesDir string
	// Host is the machine on which the store runs.
	Host Host
	// Ephemeral stores the data in a new directory, which Close removes. It is in DataDir, or
	// else in the system's directory for temporary files.
	Ephemeral bool
	// Datanodes is the number of datanodes, 1 to 20; 0 is 1.
	Datanodes int
	// OwnsProcess says that nothing else runs in this process, so that the store may set Go's memory limit.
	OwnsProcess bool
	// NoBackupReadAhead is for a restored store from which only some objects are read; see backup.Config.NoReadAhead.
	NoBackupReadAhead bool
	// NoNewSSEKey keeps a store without a key for server-side encryption from making one beside its data, where the key
	// would not protect a stolen disk.
	NoNewSSEKey bool
	// Announce lists folders for the announcement to the command line, see discovery.Announce; nil: none.
	Announce []string
	// Prepare is called once the store is usable and before S3 clients can connect.
	Prepare func(context.Context, *client.Client) error
	// Conf holds the settings; nil: none. By default, all servers listen on free ports of 127.0.0.1.
	Conf *conf.Config
	// Log receives the log of all servers; the zero value discards it.
	Log zerolog.Logger
	// Traces records the traces of S3 requests; nil: none.
	Traces trace.TracerProvider
	// WallClock is the clock of om, for tests without DataDirs; nil is time.Now.
	WallClock func() time.Time

	hasNoSSEKey bool // the start has found no key for server-side encryption, and makes none
}

// withDefaults sets the defaults of all layouts.
func (o Options) withDefaults() Options {
	o.Datanodes = cmp.Or(o.Datanodes, 1)
	o.Conf = cmp.Or(o.Conf, conf.Default()).Clone()
	o.Host = o.Host.withDefaults()
	return o
}

// completeForOneFolder validates the options of a store in one folder, and returns them with DataDir made absolute.
func (o Options) completeForOneFolder() (Options, error) {
	if o.TablesDir != "" {
		// TablesDir is a separate folder for the metadata, which only a store on several disks can have.
		return o, ozerr.New(ozerr.InvalidArgument, "a store with one folder keeps its metadata there")
	}
	if o.Datanodes < 1 || o.Datanodes > maxDatanodes {
		return o, fmt.Errorf("%d datanodes: want 1 to %d", o.Datanodes, maxDatanodes)
	}
	if o.DataDir == "" && !o.Ephemeral {
		return o, errors.New("a data directory must be given, or ephemeral")
	}
	if o.DataDir != "" { // datanodes record their paths, which must not depend on the working directory
		dir, err := filepath.Abs(o.DataDir)
		if err != nil {
			return o, err
		}
		o.DataDir = dir
	}
	return o, nil
}

// completeForDisks validates the number of folders in DataDirs, and returns the options with all paths made absolute.
// minFolders is 1 for a machine of a cluster, and disks.MinDisks for a store on several disks.
func (o Options) completeForDisks(minFolders int) (_ Options, err error) {
	if count := len(o.DataDirs); count < minFolders || count > disks.MaxDisks {
		return o, errFolderCount(count)
	}
	if o.Ephemeral {
		return o, ozerr.New(ozerr.InvalidArgument, "an ephemeral store has one folder: name one, or none")
	}

	o.DataDirs = slices.Clone(o.DataDirs)
	for i, dir := range o.DataDirs {
		if o.DataDirs[i], err = filepath.Abs(dir); err != nil {
			return o, err
		}
	}
	if o.TablesDir != "" {
		o.TablesDir, err = filepath.Abs(o.TablesDir)
	}
	return o, err
}

// errFolderCount rejects a command line with count folders, and tells the user which numbers of folders are valid.
func errFolderCount(count int) error {
	return ozerr.New(ozerr.InvalidArgument, "%d folders: name one, or %d to %d on different disks",
		count, disks.MinDisks, disks.MaxDisks)
}
