package features

// serverRows time what an operator does with a whole store.
func serverRows() []row {
	objects := flat(10_000, "objects")
	stop := func(t *trial) error {
		t.s3.HTTP.CloseIdleConnections()
		return t.store.Stop()
	}
	return []row{
		newRow("server-stop", objects, minio, fill, timed(stop), (*trial).startStore, isStored).with(emptyStore),
		newRow("server-start", objects, minio, fill, stop, timed((*trial).startStore), isStored).with(emptyStore),
		newRow("admin-status", objects, minio,
			filled, repeated(commands("ozone admin status", "ozone mc admin info s")),
			bySide(prints("Objects"), prints("online"))),
		newRow("admin-check", linear(30_000, "objects"), noPeer,
			fill, timed(command("ozone admin check")), prints("The check has passed.")).with(emptyStore),
	}
}
