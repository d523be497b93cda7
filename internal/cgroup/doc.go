// Package cgroup reads the limits that Linux's control groups put on this process, in either version: those of its own
// group and of all above. A container sees its group as the root; a service of systemd does not.
//
// Not its job: what follows from them, or what the machine has.
//
// Data in: a file system with proc/ and sys/ at its root. Data out: Limits. What cannot be read is no limit.
// Source: Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/memory.rst of the kernel.
package cgroup
