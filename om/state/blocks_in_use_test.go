package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// damageRows changes the tables without a request, as a bug would.
func (m *machine) damageRows(change func(tx *table.Txn)) {
	tx := m.db.Update()
	change(tx)
	m.index++
	if err := tx.Commit(m.index, 1); err != nil {
		m.t.Fatalf("commit: %v", err)
	}
}

// damagesOfBlock returns the ways in which one of the two facts about a block can wrongly say that it is unused.
func damagesOfBlock(local uint64) map[string]func(*table.Txn) {
	key := table.BlockKey(1, local)
	return map[string]func(*table.Txn){
		"count of zero": func(tx *table.Txn) {
			row, _ := table.Blocks.Get(tx, key)
			table.Blocks.Put(tx, key, append(make([]byte, 4), row[4:]...))
		},
		"no block row": func(tx *table.Txn) { table.Blocks.Delete(tx, key) },
		"no reference row": func(tx *table.Txn) {
			for reference := range table.References.Scan(tx, key, nil) {
				table.References.Delete(tx, slices.Clone(reference))
			}
		},
	}
}

// Datanodes remove what the list of a container lacks or calls freed, and backups skip what their list lacks.
func TestOneFactKeepsABlockInEveryList(t *testing.T) {
	for _, damaged := range []uint64{10, 11, 12} {
		for name, damage := range damagesOfBlock(damaged) {
			t.Run(fmt.Sprint(name, " ", damaged), func(t *testing.T) {
				m := testMachine(t)
				before := m.index
				var want []string
				for local := uint64(10); local <= 12; local++ {
					b := block(local, 2*local)
					b.Crc32C = uint32(3 * local)
					m.must(commit("bkt", fmt.Sprint(local), nil, b))
					want = append(want, fmt.Sprint(local, 2*local, 3*local, false))
				}
				m.damageRows(damage)
				lists := map[string][]string{}
				add := func(list string, b *ompb.ContainerBlock) {
					lists[list] = append(lists[list], fmt.Sprint(b.Local, b.Length, b.Crc32C, b.Freed))
				}
				for after, more := uint64(0), true; more; {
					request := &ompb.ListContainerBlocks{Container: 1, AfterLocal: after, Limit: 1}
					page := m.must(ompb.New(request)).GetContainerBlocks()
					after, more = page.Blocks[0].Local, page.Truncated
					add("container", page.Blocks[0])
				}
				tx, end := m.view()
				defer end()
				for list, index := range map[string]uint64{"full backup": 0, "incremental backup": before} {
					for _, b := range BlocksSince(tx, index) {
						add(list, b)
					}
				}
				for _, list := range []string{"container", "full backup", "incremental backup"} {
					if !slices.Equal(lists[list], want) {
						t.Errorf("%s: %q, want %q", list, lists[list], want)
					}
				}
			})
		}
	}
}

func TestOneFactKeepsAContainer(t *testing.T) {
	for name, damage := range damagesOfBlock(10) {
		t.Run(name, func(t *testing.T) {
			m := testMachine(t)
			m.must(commit("bkt", "key", nil, block(10, 10)))
			m.must(ompb.New(&ompb.SetContainerState{Container: 1, State: dnpb.ContainerState_CLOSED}))
			m.must(ompb.New(&ompb.FenceContainers{Containers: []uint64{1}}))
			m.damageRows(damage)
			m.must(ompb.New(&ompb.ForgetContainers{Containers: []uint64{1}}))
			m.must(ompb.New(&ompb.GetContainer{Container: 1}))
		})
	}
}

// The owner of an object with a wrong count can still delete the object. That must not stop om.
func TestObjectWithAWrongCountCanBeDeleted(t *testing.T) {
	for name, damage := range damagesOfBlock(10) {
		t.Run(name, func(t *testing.T) {
			m := testMachine(t)
			m.must(commit("bkt", "key", nil, block(10, 10)))
			m.damageRows(damage)
			m.must(remove("bkt", "key"))
			if m.deleted()[10] {
				t.Error("the block was freed although its two facts have never agreed")
			}
		})
	}
}
