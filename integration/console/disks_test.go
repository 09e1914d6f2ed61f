package console

import (
	"context"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// consoleDisks adds a disk in the console, and removes another.
func consoleDisks(t *testing.T, ctx context.Context) {
	dir := t.TempDir()
	store := harness.StartServer(t, dir+"/disk{1...2}")
	b := newTab(t, ctx)
	b.open(store.Endpoint + "/_console/?page=overview")
	b.sees("free for objects")
	// The bar of a new store is empty, whatever other programs have on its disks.
	b.waits("document.querySelector(%s).value === 0", ".tiles meter")
	b.click("Remove " + dir + "/disk1")
	b.within("dialog").click("Remove")
	b.sees("needs at least 2")
	b.click("Cancel")
	b.click("Add a disk")
	b.fill("Folder of the new disk", dir+"/disk3")
	b.press("\r")
	b.sees("3 disks")
	b.click("Remove " + dir + "/disk1")
	b.within("dialog").click("Remove")
	b.sees("its disk was removed from the store")
	b.shot("disks")
	check(t, store.Stop())
}
