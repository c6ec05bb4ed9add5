apiVersion: v2
name: sentries
description: Validators of the demo chain that connect only to sentries. The chart does not depend on Rollcall.
version: 0.1.0
