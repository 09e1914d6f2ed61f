package restore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const blockLength = 100

// emptyTables returns a function that begins a transaction on empty tables.
func emptyTables(t *testing.T) func() *table.Txn {
	db, err := table.Open(t.TempDir(), table.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	var tx *table.Txn
	discard := func() {
		if tx != nil {
			tx.Discard()
		}
	}
	t.Cleanup(discard)
	return func() *table.Txn {
		discard()
		tx = db.Update()
		return tx
	}
}

// editOf returns the edit of a point that has these blocks of container 1.
func editOf(options Options, blocks ...uint64) *edit {
	pack := &backuppb.Pack{}
	for _, id := range blocks {
		pack.Runs = append(pack.Runs, &backuppb.Run{Container: 1, First: id, Last: id, Pieces: []byte{0, blockLength, 0}})
	}
	point := &backup.Loaded{Files: []*backuppb.Point{{}}}
	return &edit{Options: options, point: point, now: time.Now(), catalog: backup.NewCatalog([]*backuppb.Pack{pack})}
}

func putBlock(tx *table.Txn, id uint64, references uint32) {
	row := binary.BigEndian.AppendUint32(nil, references)
	row = binary.BigEndian.AppendUint64(row, blockLength)
	table.Blocks.Put(tx, table.BlockKey(1, id), binary.BigEndian.AppendUint32(row, 0))
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestRestoreRecordsEveryBlockThatTheBackupLacks(t *testing.T) {
	begin := emptyTables(t)
	for name, c := range map[string]struct {
		inBackup, missing []uint64
	}{
		"none":      {[]uint64{1, 3, 4}, nil},
		"the first": {[]uint64{3, 4}, []uint64{1}},
		"the last":  {[]uint64{1, 3}, []uint64{4}},
		"all":       {nil, []uint64{1, 3, 4}},
	} {
		tx := begin()
		table.Containers.Put(tx, table.U64(1), &ompb.ContainerInfo{Id: 1, Blocks: 9, UsedBytes: 999})
		table.Missing.Put(tx, table.U64(1), &ompb.SetMissingBlocks{Container: 1, Locals: []uint64{3}}) // in the original
		putBlock(tx, 1, 1)
		putBlock(tx, 2, 0) // deleted, so no backup needs it
		putBlock(tx, 3, 1)
		putBlock(tx, 4, 2)
		e := editOf(Options{}, c.inBackup...)
		must(t, e.adaptToNewStore(tx))
		wantEqual(t, name+": missing", fmt.Sprint(table.Missing.Get(tx, table.U64(1)).GetLocals()), fmt.Sprint(c.missing))
		wantEqual(t, name+": lacking", e.Lacking, uint64(len(c.missing)))
		wantEqual(t, name+": blocks", table.Containers.Get(tx, table.U64(1)).Blocks, 3)
		wantEqual(t, name+": bytes", table.Restore.Get(tx, nil).GetBytes(), 3*blockLength)
	}
}

func TestRestoredStoreIsATrialThatTrustsNothingOfItsOriginal(t *testing.T) {
	tx := emptyTables(t)()
	table.Nodes.Put(tx, []byte("old"), &ompb.NodeInfo{})
	table.TokenKeys.Put(tx, []byte("token-keys"), &ompb.SetTokenKeys{Keys: []*ompb.SealedTokenKey{{Id: 1}}})
	table.Containers.Put(tx, table.U64(1), &ompb.ContainerInfo{Id: 1, State: dnpb.ContainerState_OPEN,
		Nodes: []string{"old"}, Preserved: true, Encoding: ompb.Scheme{Data: 2, Parity: 1}.Encoding()})
	attacked := time.Unix(100, 0)
	must(t, editOf(Options{Attacked: attacked}).adaptToNewStore(tx))

	info := table.Restore.Get(tx, nil)
	wantEqual(t, "paused", info.GetPaused(), true)
	wantEqual(t, "time of the attack", info.GetAttackedNs(), attacked.UnixNano())
	wantEqual(t, "has the old datanode", table.Nodes.Get(tx, []byte("old")) != nil, false)
	wantEqual(t, "has the old keys for tokens", len(state.TokenKeys(tx)) > 0, false)
	wantEqual(t, "has run in secure mode", state.HasRunSecurely(tx), true)
	backupNode := table.Nodes.Get(tx, []byte(ompb.BackupNode))
	wantEqual(t, "state of the backup's datanode", backupNode.GetOpState(), string(ompb.InMaintenance))
	container := table.Containers.Get(tx, table.U64(1))
	wantEqual(t, "replicas", strings.Join(container.Nodes, " "), ompb.BackupNode)
	wantEqual(t, "state", container.State, dnpb.ContainerState_CLOSED)
	wantEqual(t, "fenced", container.Fenced, true)
	wantEqual(t, "preserved", container.Preserved, false)
	wantEqual(t, "encoded", container.Encoding != nil, false)
}

// A failed check holds back deletions, which must go on in the restored store.
func TestOnlyAFailedCheckSurvivesARestore(t *testing.T) {
	begin := emptyTables(t)
	for _, passed := range []bool{true, false} {
		tx := begin()
		table.Check.Put(tx, nil, &ompb.CheckRecord{Last: &ompb.CheckReport{Passed: passed}, PassedNs: 1})
		must(t, editOf(Options{}).adaptToNewStore(tx))
		record := table.Check.Get(tx, nil)
		wantEqual(t, "the last check is kept", record.GetLast() != nil, !passed)
		wantEqual(t, "date of the last success", record.GetPassedNs(), 0)
	}
}

func TestSingleCopyStaysOnlyIfItWasAChoice(t *testing.T) {
	begin := emptyTables(t)
	const one, three, byDefault = ompb.ReplicationOne, ompb.ReplicationThree, ""
	for name, c := range map[string]struct {
		oldNodes  int
		free      []uint64 // nil: a cluster
		had, want string
		warned    bool
	}{
		"forced, to four disks": {2, make([]uint64, 4), one, byDefault, false},
		"forced, to a cluster":  {1, nil, one, byDefault, false},
		"forced, to one disk":   {1, make([]uint64, 1), one, one, false},
		"chosen, to a cluster":  {3, nil, one, one, true},
		"three, to a cluster":   {2, nil, three, three, false},
		"three, to one disk":    {3, make([]uint64, 1), three, one, true},
	} {
		tx := begin()
		for i := range c.oldNodes {
			table.Nodes.Put(tx, []byte{byte(i)}, &ompb.NodeInfo{})
		}
		table.Buckets.Put(tx, []byte("b"), &ompb.BucketInfo{Replication: c.had})
		table.Containers.Put(tx, table.U64(1), &ompb.ContainerInfo{Id: 1, Replication: c.had})
		putBlock(tx, 1, 1)
		e := editOf(Options{Free: c.free}, 1)
		must(t, e.adaptToNewStore(tx))
		wantEqual(t, name+": bucket", table.Buckets.Get(tx, []byte("b")).Replication, c.want)
		wantEqual(t, name+": container", table.Containers.Get(tx, table.U64(1)).Replication, c.want)
		wantEqual(t, name+": warned", e.SingleCopies || len(e.RedundancyChanged) > 0, c.warned)
	}
}

// keyring has the key with this id.
type keyring string

func (k keyring) Fingerprints() []string { return []string{string(k)} }

func (k keyring) Try(_, id, _ string, _ []byte) error {
	if id != string(k) {
		return errors.New("no such key")
	}
	return nil
}

func TestRestoreNamesEveryKeyThatNoKeyringHas(t *testing.T) {
	tx := emptyTables(t)()
	// The long contexts spread the keys over several pages.
	for i, id := range strings.Fields("a " + strings.Repeat("b ", 500) + "c") {
		encryption := &ompb.Encryption{Kind: "SSE-KMS", KeyId: "arn:aws:kms:" + id, Context: strings.Repeat("x", 12<<10)}
		table.Uploads.Put(tx, table.U64(uint64(i)), &ompb.UploadInfo{Encryption: encryption})
	}
	for have, missing := range map[string]string{"a b c": "", "b c": "a", "a b": "c", "": "a b c"} {
		var keyrings []backup.Keyring
		for id := range strings.FieldsSeq(have) {
			keyrings = append(keyrings, keyring(id))
		}
		e := editOf(Options{Keyrings: keyrings})
		must(t, e.adaptToNewStore(tx))
		wantEqual(t, "missing with the keys "+have, strings.Join(e.MissingKeys, " "), missing)
	}
}
