package sim

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	wholestore "github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// scenario runs a test with a cluster that has the object "early". Deletions free their blocks after five minutes.
func scenario(t *testing.T, test func(*cluster)) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, testenv.Seed(t))
		c.createBucket(bucket.Bucket, "", 0)
		c.put("early")
		test(c)
		if _, err := c.admin.ListNodes(c.ctx()); err == nil { // some scenarios end with a store that refuses to serve
			c.wantSoundMetadata()
		}
	})
}

var bucket = client.S3Bucket("bucket")

// put writes an object whose content is its key.
func (c *cluster) put(key string) {
	c.t.Helper()
	_, err := c.admin.PutObject(c.ctx(), client.KeyRef{BucketRef: bucket, Key: key}, strings.NewReader(key), client.PutOptions{})
	c.must(err)
}

// get reads an object that put has written.
func (c *cluster) get(through *client.Client, key string) error {
	o, err := through.GetObject(c.ctx(), client.KeyRef{BucketRef: bucket, Key: key}, "")
	if err != nil {
		return err
	}
	r := through.ReadObject(c.ctx(), o, 0, o.Size)
	defer r.Close()
	content, err := io.ReadAll(r)
	if err == nil && string(content) != key {
		err = fmt.Errorf("%s contains %q", key, content)
	}
	return err
}

// want checks that the objects can be read by clients that ask any of the oms first.
func (c *cluster) want(keys ...string) {
	c.t.Helper()
	for _, first := range oms {
		through := c.newClient("reader", append([]string{first}, without(oms, first)...)...)
		for _, key := range keys {
			if err := c.get(through, key); err != nil {
				c.t.Errorf("asking %s first: %s: %v", first, key, err)
			}
		}
	}
}

// refused checks that err has the text.
func (c *cluster) refused(err error, text string) {
	c.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		c.t.Errorf("got %v, want an error with %q", err, text)
	}
}

// wantProblem waits until the status of the om has a problem with this title. An om learns of some problems only when
// it next asks its peers.
func (c *cluster) wantProblem(name, title string) {
	c.t.Helper()
	operator := c.newClient("operator", name)
	c.await(fmt.Sprintf("the status has %q", title), time.Minute, func() error {
		status, err := operator.Status(c.ctx())
		if err == nil && !strings.Contains(fmt.Sprint(status.Problems), title) {
			err = fmt.Errorf("it has %v", status.Problems)
		}
		return err
	})
}

// withOMs calls use with a new connection to the oms, as the command line has.
func (c *cluster) withOMs(use func(*omclient.Client)) {
	p := &process{network: c.net.Process("operator")}
	defer func() { c.must(p.parts.Close()) }()
	leader, _ := c.connect(p, "operator", oms, false)
	use(leader)
}

// backUp does what "ozone admin om backup" does.
func (c *cluster) backUp() (file string) {
	c.t.Helper()
	c.withOMs(func(all *omclient.Client) {
		c.await("a backup is made", time.Minute, func() (err error) {
			from, atLeast, led := ombackup.Sources(c.ctx(), all.OMs())
			if !led {
				return errors.New("no om leads")
			}
			file, _, err = ombackup.Fetch(c.ctx(), from[0], &ompb.GetBackup{AtLeast: atLeast}, c.newDir(), nil)
			return err
		})
	})
	return file
}

// restore does what "ozone admin om restore" does, and returns the new directory.
func (c *cluster) restore(file, id string) (dir string) {
	c.t.Helper()
	_, stream, err := ombackup.Open(file)
	c.must(err)
	dir = c.newDir()
	c.must(errors.Join(raftnode.Restore(dir, id, stream, time.Now()), stream.Close()))
	return dir
}

// recover does what "ozone admin om recover" does.
func (c *cluster) recover(name string) {
	c.t.Helper()
	c.must(raftnode.Recover(c.dirs[name], time.Now()))
}

// adopt does what "ozone admin om adopt" does.
func (c *cluster) adopt() (*ompb.Adoption, error) { return c.adoptWith(&ompb.AdoptDatanodes{}) }

func (c *cluster) adoptWith(op *ompb.AdoptDatanodes) (result *ompb.Adoption, err error) {
	time.Sleep(5 * time.Second) // the time that an om needs to start beside others that do not answer
	c.withOMs(func(all *omclient.Client) { result, err = all.AdoptDatanodes(c.ctx(), op) })
	return result, err
}

// mustAdopt adopts the datanodes, whatever backups they have, and checks how many there were.
func (c *cluster) mustAdopt(n int) {
	c.t.Helper()
	result, err := c.adoptWith(&ompb.AdoptDatanodes{DiscardNewer: true})
	if err != nil {
		c.t.Fatalf("adopting: got %v, want no error", err)
	}
	if len(result.Adopted) != n {
		c.t.Fatalf("adopted %v, want %d datanodes", result, n)
	}
}

// wantSuperseded checks that the oms end because a later recovery has replaced their metadata.
func (c *cluster) wantSuperseded(names ...string) {
	c.t.Helper()
	for _, name := range names {
		select {
		case err := <-c.running[name].failed:
			c.refused(err, "no longer used")
		case <-time.After(time.Minute):
			c.t.Errorf("%s goes on", name)
		}
		c.stop(name)
	}
}

// A restored om serves nobody until an operator lets it adopt the datanodes. The adoption survives a power cut.
func TestRestoreNeedsAdoption(t *testing.T) {
	testenv.Medium(t)
	scenario(t, func(c *cluster) {
		file := c.backUp()
		c.put("after the backup")
		c.wipe(oms...)
		c.dirs["om2"] = c.restore(file, "om2")
		c.start(oms...)
		time.Sleep(time.Minute)
		c.refused(c.get(c.admin, "early"), ompb.AdoptCommand)
		c.wantProblem("om2", "The datanodes do not accept this metadata")
		c.statusThrough(c.newClient("operator", "om2")).Follow(c.t,
			advice.Quotes{"metadata-not-followed": ompb.AdoptCommand}, func() { c.mustAdopt(len(datanodes)) })
		c.kill(servers...)
		c.start(servers...)
		c.await("the cluster works", time.Minute, c.healthy)
		c.put("new")
		c.want("early", "new")
		if err := c.get(c.admin, "after the backup"); !errors.Is(err, ozerr.KeyNotFound) {
			c.t.Errorf("an object that the backup lacks: %v", err)
		}
	})
}

func TestAdoptionNamesANewerBackup(t *testing.T) {
	testenv.Medium(t)
	for _, discard := range []bool{false, true} {
		t.Run(fmt.Sprint("discard=", discard), func(t *testing.T) {
			scenario(t, func(c *cluster) {
				startFrom := func(backup string) {
					c.wipe(oms...)
					c.dirs["om1"] = c.restore(backup, "om1")
					c.start(oms...)
				}
				older := c.backUp()
				c.put("after the backup")
				time.Sleep(3 * time.Minute) // the datanodes copy the metadata
				c.stop(datanodes...)
				startFrom(older)
				c.start(datanodes...)
				_, err := c.adopt()
				c.refused(err, "--discard-newer")
				if discard {
					c.mustAdopt(len(datanodes))
					return
				}
				chain, err := ombackup.Newest(regexp.MustCompile(`\S+/om-backup`).FindString(err.Error()))
				c.must(err)
				startFrom(chain.Last.Path)
				_, err = c.adopt()
				c.must(err)
				c.await("the cluster works", time.Minute, c.healthy)
				c.want("early", "after the backup")
			})
		})
	}
}

// A datanode that was off during the adoption stays out until the command is repeated, and stops nothing.
func TestDatanodeMissesTheAdoption(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		c.stop("dn5", "om1")
		c.wipe("om2", "om3")
		c.recover("om1")
		c.start(oms...)
		adoption, err := c.adopt()
		c.must(err)
		if len(adoption.Adopted) != 4 {
			c.t.Fatalf("got the adopted datanodes %v, want 4", adoption.Adopted)
		}
		if len(adoption.Absent) != 1 {
			c.t.Fatalf("got the absent datanodes %v, want 1", adoption.Absent)
		}
		c.start("dn5")
		time.Sleep(10 * time.Second)
		c.put("meanwhile")
		c.wantProblem("om1", "1 datanode not adopted")
		c.follow(advice.Quotes{"datanodes-not-adopted": ompb.AdoptCommand}, func() { c.mustAdopt(1) })
		c.await("the cluster works", time.Minute, c.healthy)
	})
}

// A backup is tested elsewhere, where the operator adopts no datanodes and deletes an object. Later that directory is
// started in the real cluster while everything else is off, so that no server can know better.
func TestCopyFromADrillNeverWins(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		file := c.backUp()
		c.put("after the backup")
		c.stop(servers...)
		real := c.dirs["om1"]
		c.dirs["om1"] = c.restore(file, "om1")
		c.start("om1")
		_, err := c.adopt()
		c.refused(err, "no datanode reports")
		_, err = c.adoptWith(&ompb.AdoptDatanodes{WithoutDatanodes: true})
		c.must(err)
		_, err = c.newClient("drill", "om1").DeleteObjects(c.ctx(), bucket, []client.DeleteKey{{Key: "early"}}, "")
		c.must(err)
		c.stop("om1")

		c.start("om1")
		time.Sleep(time.Minute)
		c.refused(c.get(c.newClient("user", "om1"), "after the backup"), ompb.AdoptCommand)
		c.start(datanodes...)
		c.start("dn6") // a new datanode must not make the copy look followed
		time.Sleep(10 * time.Minute)
		c.refused(c.get(c.newClient("user", "om1"), "after the backup"), ompb.AdoptCommand)
		c.stop("dn6")

		c.start("om2", "om3")
		time.Sleep(10 * time.Second)
		c.want("early", "after the backup")
		_, err = c.adopt()
		c.refused(err, "in use at om2, om3")
		c.stop("om1")
		c.dirs["om1"] = real
		c.start("om1")
		c.await("the cluster works", time.Minute, c.healthy)
	})
}

// restoreWholeStore makes a backup of the whole store, writes one more object, and gives om1 the restored metadata.
func (c *cluster) restoreWholeStore() {
	v := newVault(c.t, false)
	c.stop(gateways...)
	c.backup = v.config()
	c.start(gateways...)
	c.awaitBackup(3 * time.Minute)
	c.stop(gateways...)
	at, points := v.points()
	c.put("after the backup")
	point, _, err := wholestore.Newest(c.ctx(), at, points)
	c.must(err)
	c.stop("om1")
	c.dirs["om1"] = c.newDir()
	_, err = restore.Restore(c.ctx(), at, point, restore.Options{OMDir: c.dirs["om1"], OMID: "om1", Progress: func(int) {}})
	c.must(err)
}

// An om is started by mistake with the directory from a drill in which the whole store was restored. It even gets a
// datanode of its own before it hears from those of the original.
func TestRestoredStoreBesideItsOriginal(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		c.restoreWholeStore()
		c.net.Partition([]string{"om1", "dn6"}, without(servers, "om1"))
		c.start("om1", "dn6")
		time.Sleep(20 * time.Second)
		user := c.newClient("user", "om1")
		_, err := user.GetObject(c.ctx(), client.KeyRef{BucketRef: bucket, Key: "early"}, "")
		c.must(err)

		c.heal()
		time.Sleep(30 * time.Second)
		c.refused(c.get(user, "after the backup"), "belongs to its original")
		c.want("early", "after the backup")
	})
}

// An empty om starts at the same time as the om from such a drill. It must not join that one.
func TestEmptyOMBesideARestoredStore(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		own := c.dirs["om1"]
		c.restoreWholeStore()
		c.stop(datanodes...)
		c.wipe("om2")
		c.start("om1", "om2")
		time.Sleep(3 * time.Second)
		c.start(datanodes...)
		time.Sleep(time.Minute)

		c.stop("om1")
		c.dirs["om1"] = own
		c.start("om1")
		c.await("the cluster works", time.Minute, c.healthy)
		c.want("early", "after the backup")
	})
}

// om registers its first datanode, and both stop before the datanode has recorded the response. A server that becomes
// a cluster runs alone for just that long.
func TestRestoredStoreAcceptsADatanodeThatMissedItsRegistration(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		c.restoreWholeStore()
		c.stop("om2", "om3")
		c.stop(datanodes...)
		firstHeartbeat := func(id string) error {
			node := &commonpb.Node{Id: id, Address: id + ":9859"}
			_, err := c.running["om1"].om.Heartbeat(c.ctx(), &dnpb.Heartbeat{Node: node, FeatureLevel: ompb.FeatureLevel})
			return err
		}
		c.start("om1")
		time.Sleep(time.Minute)
		c.must(firstHeartbeat("first"))

		c.stop("om1")
		c.start("om1")
		time.Sleep(time.Minute)
		c.refused(firstHeartbeat("second"), "no datanode follows it")
		c.must(firstHeartbeat("first"))
		c.must(firstHeartbeat("second"))
	})
}

// One datanode has survived the disaster. If it were adopted, it would delete what was written after the backup.
func TestRestoredStoreAdoptsNoDatanode(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		c.restoreWholeStore()
		c.wipe("om2", "om3", "dn1", "dn2", "dn3", "dn4")
		c.start(servers...)
		_, err := c.adopt()
		c.refused(err, "stop that datanode")
		c.stop("om1")
		c.changeOM = func(cfg *om.Config) { cfg.AdoptAutomatically = true }
		c.start("om1")
		time.Sleep(time.Minute)
		c.refused(c.get(c.newClient("user", "om1"), "early"), "stop that datanode")

		c.stop("dn5")
		time.Sleep(time.Minute)
		c.insist(c.admin.FillDisks)
		c.awaitRestore(5 * time.Minute)
		c.want("early")
		c.must(c.admin.ResumeAfterRestore(c.ctx()))
		c.start("dn5")
		time.Sleep(30 * time.Second)
		c.want("early")
		_, err = c.adopt()
		c.refused(err, "belongs to its original")
	})
}

// The backup of a store without data is not needed from the start. Datanodes that come later must still be accepted.
func TestRestoreWithoutData(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		c.awaitBackup(3 * time.Minute)
		c.close()
		at, points := v.points()
		c = v.restoreTo(newSite(v.t, 0, 0), at, points, true)
		_, err := c.adoptWith(&ompb.AdoptDatanodes{WithoutDatanodes: true})
		c.must(err)
		c.insist(c.admin.FillDisks)
		time.Sleep(time.Minute)
		c.start("dn1")
		time.Sleep(time.Minute)
		nodes, err := c.admin.ListNodes(c.ctx())
		c.must(err)
		if len(nodes) != 1 {
			c.t.Errorf("the datanodes are %+v, want one", nodes)
		} else if nodes[0].Health != "HEALTHY" {
			c.t.Errorf("the datanode's health: got %q, want %q", nodes[0].Health, "HEALTHY")
		}
		c.wantSoundStore()
	})
}

// An om is recovered because it cannot reach the others, which have lost nothing.
func TestNeedlessRecovery(t *testing.T) {
	testenv.Medium(t)
	scenario(t, func(c *cluster) {
		c.net.Partition([]string{"om3"}, []string{"om1", "om2"})
		c.put("late")
		c.stop("om3")
		c.recover("om3")
		c.start("om3")
		_, err := c.adopt()
		c.refused(err, "still follows another leader")
		c.heal()
		c.put("later")
		c.want("early", "late", "later")
		leader, _ := c.leader()
		c.wantProblem(leader, "1 metadata server of another cluster")
		c.follow(advice.Quotes{"foreign-oms": "start them again with an empty directory"}, func() {
			c.wipe("om3")
			c.start("om3")
		})
		c.await("the cluster works", time.Minute, c.healthy)
	})
}

// The two oms that were thought lost return with their old metadata, and with a datanode that still follows them. They
// are a majority of their group, but must not serve. An operator can still go back to them.
func TestOldOMsReturn(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		// After a clean restart every om has the identity of its cluster on disk, as in a cluster that is not new.
		// Without it, om2 and om3 would not serve either, but they would wait for a leader instead of ending.
		c.stop(oms...)
		c.start(oms...)
		c.await("the cluster works", time.Minute, c.healthy)
		c.stop("om1")
		c.put("only in the old metadata")
		c.kill("om2", "om3", "dn5")
		c.recover("om1")
		c.start("om1")
		c.mustAdopt(4)
		c.put("recovered")
		c.kill("om1")
		c.start(servers...)
		time.Sleep(20 * time.Second)
		c.want("early", "recovered")
		c.wantSuperseded("om2", "om3")
		c.stop(datanodes...) // now nothing could tell them again
		c.start("om2", "om3")
		c.wantSuperseded("om2", "om3")

		c.stop("om1")
		c.start(datanodes...)
		c.wipe("om1", "om3")
		c.recover("om2")
		c.start(oms...)
		c.mustAdopt(len(datanodes))
		c.want("early", "only in the old metadata")
	})
}

// A backup is restored on a machine whose clock is a day ahead. Later it is restored again, with the right time. The
// datanodes do not go back to an earlier recovery, but the advised command gets past it.
func TestRestoreAfterARecoveryWithAWrongClock(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		file := c.backUp()
		c.wipe(oms...)
		c.dirs["om1"] = c.restore(file, "om1")
		c.must(raftnode.Recover(c.dirs["om1"], time.Now().Add(24*time.Hour)))
		c.start("om1")
		c.mustAdopt(len(datanodes))
		c.wipe("om1")
		c.dirs["om1"] = c.restore(file, "om1")
		c.start("om1")
		c.wantSuperseded("om1")
		c.recover("om1")
		c.start("om1")
		c.mustAdopt(len(datanodes))
		c.want("early")
	})
}

// An om is recovered while it can reach neither the other oms nor a datanode, and is told to serve without datanodes.
// It stops serving when they report that they follow other metadata.
func TestDatanodesAppearAfterAll(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		c.net.Partition([]string{"om3"}, without(servers, "om3"))
		c.put("late")
		c.stop("om3")
		c.recover("om3")
		c.start("om3")
		_, err := c.adoptWith(&ompb.AdoptDatanodes{WithoutDatanodes: true})
		c.must(err)
		c.heal()
		time.Sleep(10 * time.Second)
		c.want("late")
		c.wantProblem("om3", "The datanodes do not accept this metadata")
	})
}

// The copy from a drill runs in the place of om1 while the disk of om3 is replaced. om3 must not join the copy.
func TestEmptyOMBesideACopy(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		file, real := c.backUp(), c.dirs["om1"]
		c.stop("om1")
		c.dirs["om1"] = c.restore(file, "om1")
		c.wipe("om3")
		c.start(oms...)
		time.Sleep(time.Minute)
		c.stop("om1")
		c.dirs["om1"] = real
		c.start("om1")
		c.await("the cluster works", time.Minute, c.healthy)
	})
}

// The datanodes continue one base minute by minute, also when the om that they have asked is off. After the loss of
// all oms, nothing older than a minute is missing.
func TestBackupsAreAMinuteOld(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		keys := []string{"early"}
		for minute, off := range []string{"", "", "om1", "om2", "om3", ""} {
			if off != "" {
				c.stop(off)
				time.Sleep(10 * time.Second)
			}
			keys = append(keys, fmt.Sprint("minute ", minute))
			c.put(keys[len(keys)-1])
			time.Sleep(time.Minute)
			if off != "" {
				c.start(off)
				c.await("the cluster works", time.Minute, c.healthy)
			}
		}
		c.wipe(oms...)
		bases, err := filepath.Glob(filepath.Join(c.root, "dn*", "om-backup", "*"+ombackup.Suffix))
		if err != nil {
			c.t.Fatalf("Glob: got %v, want no error", err)
		}
		if len(bases) != 3 {
			c.t.Fatalf("got the bases %v, want one on each of three datanodes", bases)
		}
		file, _, _, err := ombackup.Find(filepath.Dir(bases[0]))
		c.must(err)
		c.dirs["om2"] = c.restore(file, "om2")
		c.start(oms...)
		time.Sleep(time.Minute)
		c.mustAdopt(len(datanodes))
		c.await("the cluster works", time.Minute, c.healthy)
		c.want(keys...)

		c.put("after the restore") // the old base is not continued with another history
		time.Sleep(3 * time.Minute)
		if _, h, _, err := ombackup.Find(filepath.Dir(bases[0])); err != nil {
			c.t.Errorf("Find: got %v, want no error", err)
		} else if h.Recovery == 0 {
			c.t.Errorf("the newest backup is %+v, want a Recovery other than 0", h)
		}
	})
}

// The command that om names must also work for metadata that was never recovered or restored.
func TestAllDatanodesAreLost(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 1, func(c *cluster) {
		c.wipe("dn1")
		c.stop("om1")
		c.start("om1")
		_, err := c.admin.StatBucket(c.ctx(), bucket, "")
		c.refused(err, ompb.AdoptCommand+" --without-datanodes")
		_, err = c.adoptWith(&ompb.AdoptDatanodes{WithoutDatanodes: true})
		c.must(err)
		_, err = c.admin.StatBucket(c.ctx(), bucket, "")
		c.must(err)
	})
}
