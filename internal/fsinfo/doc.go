// Package fsinfo answers questions about file systems that differ between systems: the
// fields of statfs(2), and whether one path lies inside another.
package fsinfo
