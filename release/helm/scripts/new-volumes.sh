# A datanode takes an empty directory for a disk that is not mounted. Kubernetes starts no pod without its volumes, so
# here an empty volume is a new disk. A failed disk must not keep the datanode from serving its other disks.
for disk in /disk[0-9]*; do
  if [ ! -e "$disk/hdds/datanode.id" ]; then
    mkdir -p "$disk/hdds" && touch "$disk/hdds/new" || echo "$disk cannot be written."
  fi
done
