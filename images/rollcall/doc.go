// Package rollcall contains the build script of the rollcall image, and a test that the script and
// the Dockerfile agree. The test does not run a container engine.
package rollcall
