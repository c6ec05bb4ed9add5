// The server's gateway is left out.
package workflow
