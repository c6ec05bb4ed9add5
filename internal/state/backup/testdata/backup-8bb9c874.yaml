apiVersion: rollcall.dev/v1alpha1
createdAt: "2027-01-05T14:20:12Z"
digest: ee74841e2497406be92088a862336daf4406433415e4b397124754ba471315bd
keys:
  armored: |
    -----BEGIN AGE ENCRYPTED FILE-----
    YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBueVM2QU9CLzRUTkxodEh1
    N1RnMXdxMTZyY2hyeGd3bSszZlZlM3JyOWlFCmNWY1lZRFFIOExNbWJlUWVhdFlR
    amw1bDgyR21TL0dyQkVvdGRMSERiYjgKLS0tIDEySFFCNnh1dzZPMnY1Z0YxcFVz
    eVpIbllpMS9PMDFWZTJ6bzJyRmFpODgKkIPV5J7sXlmYuCvJ9Q7kG/D/1vADf8xB
    jTTa60axTZUAbWLNN/L7ymQMxVnAv1npjO7ZAJhtgx+EDV0eXjLCWN8IMBmr0pwo
    0583WOPUSM5X5aIWxjzTWBKHXEjCVI2XlEUzNN2xTwlEj8TowDkFpCB00ZMlICqU
    +DsBldkJzTrdkovP450Kz5lVFuK2UFzLcP9rmE2AuKjvurK0i+4mPOGlXozAkIlO
    w/SUAuozQSgnQY0fZIjrhGyzDw08KTSLApz+5GW1TTwJzhx6w3TAeLyG+iMaMtc5
    K/GHVLeJACbkbGwCLSxJLw10fdYQKZaih5J8lS9QWHMMK35s1D+/0csp0uONLB5o
    Uea6NiK6P8ER1fgjeV48jNjnf6cx+1xbzuBdiHCM3hsGMK9AzYykcXkCjIJ1xLVN
    xWFrW9sjSAgSGjjFjjqhOTi96k76NCLraZ/b31bPrOQ0icmp8eGQSanY724ePpC7
    2PRUaA33QQP0WKQfXqa1eeEblC98w99z7f+1PR1/BstrkNQhKipbNX0NFkFf0nKj
    j/vTJXyMUcBLYfqknvbGRXpFHVcY2I/hGWLzJ2RhV2mz2ErBUpCN8F7Me1qVdTOg
    ZVHmDHB5v9o/9p90Y8A1IZgtNizkvRX0ddMspuwGU4kIR5B6SNavBLRi80xCJHHF
    b4CBo2jtn7NrJfmbCroF/J8WxJ800OXOHpxCM90ZOBqdnfILCojrQ2wLW2kfhdNy
    2V3bslG34c0UnsbnFktcF6UDOBEEVVrXpnEje0TS1Pgf6fMSFtefMpFvlzEoI21g
    U+nw4aXgYa0rBGP75y6w0V0soVKndR8UfqAjhEuNKO/cqA6tiq4PLuV0ajcHVHM3
    KuIjrPOVhZw/1VNIJSjyIzEX8p3RMrhiPhSnCwdvVTYwn7MQDG5259ayA2bIAH+C
    THVBzu/28FAIFO9h0JkK2RQW/O0QEskdV7t//ZcK91dILm5I8STsOscTYkx4hio+
    iWeCf6gVwSsEwh3navEeZm+2SKhXHeq7xZFT8KdxI7H5Fc1/8EcyWemrdHrN2tZA
    MI/rmhmQi95VE5YQf4/2OWDPwaWT87QEXOtb7VHOiKMP8qGVlhWuqZp6rE6EXkhG
    wI1dOPos9/4Uk7Ms+t6OnWWpqxjEJMHKAi2F0VqtO6Gv+2bj118HG186KfVCBegQ
    XvtlAtQ7yES0NoUzXzjxNPAnkRKjd7PrgI9E84v7yVOrMWJzGZdsueeHUa3zjbnC
    B76ElVOnWjTRXiqbkAyb8XyC8PCUnX5OeYhysh2ylT8/TL0qoKSo+suJ3/odD9XW
    n6M6Sa4Z5pts6SGfD/Tr2EqCYNa8AJegc0o0XxijKFBKX0om2UWKc8GHPDHRL0g9
    mcK3+8zwk0F5t69xGci4O7Jkt5uHbjmEOEuC5bC0GOLXXG2JSuoWdyEs0Ug7GwF+
    X8Rsgv0yb2n9C2NdrSqPVW/DVYizjwGNEpqSv/qEMS04MGEbIuttDPyLGNErngTs
    LHAkMsaTUu0cft0bVrgovnGsZeIuLM5wUXURLAzZR7Irp4C4E6ZG54LR0bXJdSIm
    a6T4crfgkdgbZKJzEViVdDc1cuUq3EdPN3v0gPA6ZlT4Wr4MUmC+V6q5WEEhVsll
    UE7yl4gy0RGKUmGfk7vmfs5eCBCjNcx9+PfNLaVIguh+XZAcyKcf6G0aKSUU7tOn
    2Ee1/LQPHMJLzgwsC8OVwWJNRsKQynxcp3Cxwcfoa8ZUbS1vDpUnPvVSL7phJ9Dh
    Sd+bw9MCXMtuWdUhRDOV+WrCC+jF6fdjFtGW91c80QVlBiChH4IZ5letLyO+0BC5
    rVJmW8jUrNAta3PIZN/YmMmDqkyTZ26ZBy88RVZOebUne8OWojuarFlRWgi3dq2i
    64c8h+q0LOFh+8GR0KPa3+37ZBsxrDd3VG3Z8AMxzOUTZhBy/heNrCqDFCn1Qsgr
    wwVrnc1Wd+9CXJ4yeeR+7GnWyn3OOlQuupope3uVlaz56g3KKJhYBcyS+kCjU0wK
    nsmNBHW802xjc6Qo83ApnEuuwyZlIaxKrZyYUB+YGRklhhdroOexkFiLI8oIy9Tx
    ibBX/FzjaRPIB6QHy8cXyzq+xk0zMAeTPo6FRA3UdQiH42U++Z+zAPcmYSTbfDHO
    OF5Wn7k0ooCqjCydyGZw/FvOFtEDgSCAuIk5HZaaQi0C4VTKeSPA528es2oAMKpv
    dONcpDSn6/5ZxX7W7I4cAS5+VrUBabo/+1tWzH9VdXUXswI9DT2kpf5DEVc8RvZ9
    GPezVzTrjbYgW6G4uzNJdWc6C4Ej93CpSh2mumL/URfgy0QUa1hgEThkB+R4HHNh
    z095ohjQmjffwUUdJ6p7rUFrW14i3HMJpFbnwzE7/Q8dAfYvKlXHzWF3LstLXhlB
    K5/UoOmMFz7B/1+fgeJk/dCWCqiWJO5fybm/L4oEZsW2123gYwvawIIG0TzFBTZ1
    5r1rrTeUPIQDo+7iDWjNIKJXwlPOIDBud8x5NgxahvXl/NiBGUN4dWrN4tOwNzRB
    ZyCWYbnr44gW1VIV05u61oS65X7HIv+RmsaIgtiuSVSnY2h6N9HjVgKf2XgeIr1t
    YCsS426kPloSQGwXmoi+sVlwvAePzNoh24tdhes9T+KMvia4qykymT3d14QSKaZN
    7vgcvIe33Xnqe2H9/wz4x/6Ry9esjMmqFhIyDB/bavpB6sQj8EhoD9WFfL8lJsyf
    t+Xu23nklSwGyUEYKhsUk/sMDzbekVlC200EcvbrJnF5H8eKNcpkBwY2TULYRvYM
    N41VherxFldkFrB9qbnA+EPr6edQKOCk48ilsWMb/+yEnfZHL9Val7KJ4QFpyr9S
    aH0b/WMWoPPTORlTf9sS2upPZ5S83XrteKyxZcdLXV0f7cw3pSVrMspX8HJXnb90
    7TXnXcnX6ozHa+F5zxarUnpw/GZvXj4XydD+BiIkuib0Tc4AMOtzO+tQDK2ylG0K
    Ozlnb7PZycD54XXuMCFRbbHscy/JyfLP0z8UQZg8KcHU1DWl7Z3ez8SDGP652e+D
    khZlFMSdGLznOISQHJnwTtq3D1QXhdWGDeWR3+KW1LXZxNw8q++zV1QATNwvQ44c
    IgQ03gnIeKUU4Zs0Gt46XgK8HUYHltRxp0a+Tiu6wVKRFD7gY8e4bn4bS+cAaSy2
    uuNLyE64EKLWxxJnVY32dZ4XpzQJ6DDYgE01ZK/fU2TvupE/+SH0RAl6dWF8g+eV
    Sf+Yu5ODq00sqZ05CO12KS1CvFJ5HzNoRCpYU8uqxkhk4aQJHlyb8GQGLLH99ClJ
    5c+G+7u+s0E53qpiajqFKGRNUemzRIVne3CMM5A/j78DBqRkiRnHeriZaUQlOos7
    siHfpADAwO9byEqNQRVzeWAQzoA+nR1UbjqWgLs3PmPm9dKQB9F0+Wf4iGUrmx1I
    lEc+aj3o1jDFUtkAZqPMeMp0BFVUDFnpsGRaSBGA2aStzxcXgccNuYBwWaK5kJXK
    TTAK5DvPiakh95c3Ow3iejW7K5VNlLyLAomgKnpugyNJsKmmfPqZTYaioyR8LOa3
    dYT1IcqTQiWtdGsZk2qYo6cIJP1G8tXWf7N62+AE9B/OCgm8dPx9MGHl57QD7sBB
    koPy2i2J3sWbwt3Ku2rYLRIOy3WB1kTRCTB/G1NjWE16fpwjIJF67a4Ysra5TZ4C
    uQrrTvEZ9RN5YKdabL9hhUT4COGL2ty4F5CGdOeUeL3ncs9T1xealpvNEKA/hFPW
    UA1nZJTQjbu8WS41yIwM3apWhgGPLUXWZNcPaRMuKZYMBtKzmpv4nvGMEI/6h57Q
    cES7reHhrXt5zmZREWtCemrMe88z/jRLXecTk5ENQn46LE3k4avEJTFfIxi3Ylrs
    K+SWRlDlN05qVJjZD60x8PhV5+s0k9m6jaXSuBKjw9n7PieK24zy9SIp/CekF7vd
    poeYEvK1HUq5ZYfE2vFn4aD+45q1zRuY+5pUupUhhIQHwOzNuajb77G9cF+YEyYh
    vjEsCkh1AK2Ox6rth9TwUi0f65ilsh67rPcvKO0Z2GrvwPM4AGVYpUoWKWv1joV2
    03Mx8vUzWZN0fzcJT/ZNo4v5P55vuo+i7XXBLLEFNUfoA6c2XHi01THYN4Y/U8NJ
    WW6z7OXsyQunWXEg5A5/+yz9hqxuzjpzn3LCtJ/wiob/k2ZAgDF6F6C+hgRUiKca
    x3RDpaQlZSv5cgvuubTv03KlnGb1wGy38hFa0zDsv7PJKgXaQapvmB6T5QRKL3xT
    nP8BgwhahsI1GPDUor06KDM5VAp9DPg0/cIuxtx1VMrXzN7rjBFcM56fR05TyVkQ
    h4gzqqdMehUAKl97uUMm5jRq5QWUkX+MPIFNC87bCn5Wex66lZerccqcoYdwFzur
    B8YOcMicTkep8Bk1NuSdRH1f8pYocqjIHIBaZSkqpIVTz7oBukYlwq9Jb7Yfnvjt
    IW1jcmqiaS4BalZRFW75N85prxqWocsyS4/rGEV92YwsOI6yoShtFZhHieRQs0MM
    ser8X4xJrtBNr2AYM001UJ8jdgZfKP+vNSdzxp+Xh3EQw9UxfGjegAkvVyQekE9Q
    fCC0aOfDZc/3p4EQqUro2l2YZDwzZKwLh0DgYIkj/Aho/cif9RxOAg4NiFSqFotG
    gJ/LUeM714pxlzhzJumWx6K5sQH2tHhBbEz4QP8kWHH0wuFxvEphbCYiYELjtR6C
    dOTqHde+a3qK5nln0VTHCeiTljdLPv0KKmO0Pfw/vfESDWlOpOJudPCi6ro+vqdv
    DB5juqg9r0PTxrVOy+u3tZEhJWAqJABy0Zsqg5B91smlxVnrQiWPC/V8xsbFCnbk
    3HgMOyLT3qabK5DKQstzIXCJ0TSIMGTiYxzyu+sd//hhNDAkd+K9GiwOXCRC5ZoB
    XvfOKAQbSI8D4txHTODt0t4BBdjpjTsKDXdfnYh7ia0vclpSk+ul0D7fMLeUmEni
    ZmGJpWC+tfmOwUIODlAe5xzukuV8mrcdPWhJNyg3XqqGLaH93FHAKIjTVolQ1UWQ
    M2PzY6r0Ko0lNmFCGyLW/v/uts2ZlYWQmrGf1yidPGNWUqMiaQyp6cOBAQ0ySA57
    rf4NqyNkEuiw9q3jE0xInuVjkY1/Qwb7WCAF5sV+SUsNLby77975apQ0kbez0J4a
    mhqGiPDA6uX0wJ2EfBkOXKhaxwQLZcVJz8VixiaO93W4cpQxSx7ws8RO43hys2jz
    b18wGT+Q7DTIex2qYrf8ucQqlOdvkXogoE+BD4ApU0gPP/UjsArp9DJrM79aUZYm
    sMVuc0WzgjRzYY42Vwx6FkHVxGXTYPKfV+Q8X5jrVwBWG7reZgsmLP/Auvx2sCko
    UQPDiuK63dg/dxnh54fBkocfgOSKZ5L2MDOrOQN4fadwzSwi30hJmGiER3ZbW7+w
    FN0M1mJoiGyz48HjTWu6csSD4dDtRrXWVhNH54nGr/1mbHz7a500bG1ssB7qh6v2
    ACoNFwrqHAeywtzMp3bhxvYKH9/iQL7j35lOkVgMMKpsqWF0jmCc16WrOjQg86kB
    IwkEk226WzUdUd4RvRZWjm+MAsbJl+ZVacqKUFL8fyfqgG+ft5Qt/yU01aQrcAu9
    mPb3Qk9k10wTGVO3qLFemJoosY/WtZ+YIZN+TEA5M/riL86nVE8RS1svYOMzCM1R
    6GWdcPlDw686pcKuPUwHR55ow5zp4PeNznCC56viBFi+oIzto9KdjAuj46+0x7/M
    fapLwinh5QLtiPI4d2PlIq3tnkgd2l2fp4ZshI8EHFs93h9aK2KefWgaPbgpyPNp
    IdKCFVXnVvC81Z2EFX6xyo7OAKvNLzqO5k/sUgLL1oG5K72exllLP2Lz2oIRi84O
    NuZ24AoOCPpnqodvrLwcTmm4Nk6nNAUsoE6k7+QPzeRf8IykQP4uV/A6RC26jZIH
    FPUwgKun0+Mlytdr+0HtSxkOyAV87b1Pd8nOeBCcFjEFlK/3RqJdLpnqq7lvWmqJ
    nzTGgP0zDKJ4Tb8YB1rw9Et2p4F9sr6dVBhMp78ho0pN0s6xgDf8+j9RYwjQAPrw
    UB8CECC3epYUeFg6Ejqjj73ZBReMLMXgrcJAP95JZiNMFCPrjy1ucrImk26ZBwFL
    gYtpwZ3O8AE8h9rr1A9r1Pw5ecBIYFd3k+1b6K8XcreqO7s18IuoQ2zTp8/el8XF
    S2Dv2fJzMju8oHtw5VM4A9R2ed4Sd4TQr7xXijwJXCX8IZYvH1s4Oo8F/xKQopKG
    EJmK2VgvJDXmfpPhOyjYVnp2yzMzDhNCmVjFr/AoGLwTwoQYxMyzm5CkvnB5QPTV
    rJHX29bjJvrNFFL4e6lp4Ktk5SgbRiBtGi+NLfd89tmOBt2gNHM75IGEc9UfBS8l
    B6o70TlHjrlrz7KasQ/hx77V2+tGGV1BM/54tY+kA8h0O7MM0LylNRMlEy4hwE/I
    iWkK98o04HY5utdSwP0nXLLS0KtUVY4A04wkdBcqI2E+
    -----END AGE ENCRYPTED FILE-----
  recipients:
  - age1wu0m29zajer5jtefs0k0730anyrwzp9jxacqfe387vssa737a3sqwrfqsj
  secrets:
  - validator-0-keys
  - validator-1-keys
  - validator-2-keys
  - validator-3-keys
  - validator-4-keys
kind: Backup
lock:
  previous:
  - acquiredAt: "2027-01-05T14:19:32.596492Z"
    endedAt: "2027-01-05T14:20:04.929326Z"
    ending: Released
    host: fixt
    operation: scale-up
    pod: scale-up-cdjqr-scale-up-3625703991
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-cdjqr
      uid: 607fed94-6bcb-40a4-acf6-5dc0b0ea9fcd
    step: save-state
    token: 2
    user: admin
  - acquiredAt: "2027-01-05T14:19:11.568955Z"
    endedAt: "2027-01-05T14:19:19.527431Z"
    ending: Released
    host: fixt
    operation: scale-up
    pod: repair-demo-1-repair-2266162057
    reason: 'drift: Silent'
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: repair-demo-1
      uid: b92f5320-eafb-4501-8157-7ef2c8b24281
    step: save-state
    token: 1
    user: watch
  token: 2
network:
  annotations:
    rollcall.dev/automatic-rollouts: "true"
  name: demo
  spec:
    chain:
      adapter: cosmos
      chainID: rollcall-demo-1
      options:
        bech32Prefix: cosmos
        denom: stake
      rpc: http://{pod}.validator.{namespace}:26657
    drift:
      policy: adopt
    keys:
      consensusEntry: priv_validator_key.json
      operatorEntry: operator.mnemonic
      publicEntry: pub_validator_key.json
      secret: '{pod}-keys'
    lock:
      ttlSeconds: 180
    safety:
      faultBudget: 1
      maxValidators: 16
      minValidators: 4
      signedBlocks: 5
    stake:
      amount: 100000000stake
    token: 2
    validators: 5
    wanted: 5
    workload:
      statefulSet: validator
  status:
    block:
      height: 46
      time: "2027-01-05T14:19:50.864105346Z"
    bonded: 5
    conditions:
    - lastTransitionTime: "2027-01-05T14:19:19Z"
      message: all 5 validators are in the consensus set and signing
      observedGeneration: 4
      reason: AllSigning
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T14:19:28Z"
      message: 'no drift: 4 validators are in the desired state at height 26'
      observedGeneration: 4
      reason: AsWanted
      status: "False"
      type: Drifted
    - lastTransitionTime: "2027-01-05T14:20:04Z"
      message: 'scale-up to 5 validators done at height 55: 5 bonded, 5 signing'
      observedGeneration: 4
      reason: Succeeded
      status: "False"
      type: Reconciling
    - lastTransitionTime: "2027-01-05T14:19:11Z"
      message: 'scale-up to 5 validators done at height 55: 5 bonded, 5 signing'
      observedGeneration: 4
      reason: Succeeded
      status: "False"
      type: Stalled
    height: 55
    history:
    - finishedAt: "2027-01-05T14:19:19Z"
      message: 'scale-up to 4 validators done at height 20: 4 bonded, 4 signing'
      phase: Succeeded
      run:
        apiVersion: argoproj.io/v1alpha1
        kind: Workflow
        name: repair-demo-1
        uid: b92f5320-eafb-4501-8157-7ef2c8b24281
      startedAt: "2027-01-05T14:19:11Z"
      step: save-state
      token: 1
      type: scale-up
      user: watch
      validators: 4
    lastOperation:
      finishedAt: "2027-01-05T14:20:04Z"
      message: 'scale-up to 5 validators done at height 55: 5 bonded, 5 signing'
      phase: Succeeded
      plan: '{"operation":"scale-up","wanted":5,"replicas":4,"height":35,"changes":[{"ordinal":4,"pod":"validator-4","address":"41F41093106BA00D8AC1C0C2F4C1D8C9DDE06CF4","power":100,"state":"Unstaked","transaction":"stake"}],"batches":[{"ordinals":[4],"before":{"Total":400,"Live":400},"during":{"Total":500,"Live":400},"after":{"Total":500,"Live":500}}],"removed":null,"added":["validator-4"],"blockInterval":"1.428s"}'
      run:
        apiVersion: argoproj.io/v1alpha1
        kind: Workflow
        name: scale-up-cdjqr
        uid: 607fed94-6bcb-40a4-acf6-5dc0b0ea9fcd
      startedAt: "2027-01-05T14:19:33Z"
      step: save-state
      token: 2
      type: scale-up
      user: admin
      validators: 5
    manifests:
    - by: rollcall
      validators: 5
    - by: kubectl
      validators: 4
    - by: rollcall
      validators: 4
    members:
    - validator-0
    - validator-1
    - validator-2
    - validator-3
    - validator-4
    observedGeneration: 4
    provenRevisions:
      validator-0: validator-868ff6b657
      validator-1: validator-868ff6b657
      validator-2: validator-868ff6b657
      validator-3: validator-868ff6b657
      validator-4: validator-868ff6b657
    revision: 29
    roster:
    - address: 558210EC09C7BD6C5F74FBFE622ED3D49DE054C4
      joinedHeight: 1
      operator: cosmosvaloper1v04w27wh6jrcnz7wvm5ctp46ujcw9drsgyjugd
      ordinal: 0
      power: 100
      signing: true
      state: Bonded
    - address: F1350C6AD785061DDAD6E4911186A01CE29077D6
      joinedHeight: 1
      operator: cosmosvaloper1y2as20m06lumnfzhl38z5y8xr0wcar6z7yvzpf
      ordinal: 1
      power: 100
      signing: true
      state: Bonded
    - address: 2123D77DBE0D91F4AEBB2BD6A7B424A7285CCB8B
      joinedHeight: 1
      operator: cosmosvaloper16xah48ayth35qzr672kw5hmrvvqrwyq8yypyjk
      ordinal: 2
      power: 100
      signing: true
      state: Bonded
    - address: 1C0169890603D74AEE3895CB4FD352E2FBE83F55
      joinedHeight: 1
      operator: cosmosvaloper19nc63shentrlcevnca43gggnfwp4gvhjx5x5e7
      ordinal: 3
      power: 100
      signing: true
      state: Bonded
    - address: 41F41093106BA00D8AC1C0C2F4C1D8C9DDE06CF4
      joinedHeight: 50
      operator: cosmosvaloper1n7y442muwpt3k62s2r7eqnzjsv2k8czg59kpsz
      ordinal: 4
      power: 100
      signing: true
      state: Bonded
    selector: app.kubernetes.io/component=validator,app.kubernetes.io/name=demo-chain,rollcall.dev/network=demo
    signing: 5
    token: 2
    validators: 5
    wanted: 5
source:
  namespace: rollcall-demo
  uid: c216230f-4d58-460e-bec4-d4c696c44d4c
version: rollcall 8bb9c874 (go1.26.8, linux/amd64)
